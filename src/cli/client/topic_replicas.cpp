#include "topic_replicas.hpp"

#include <algorithm>

#include "cli/parse.hpp"
#include "kafka/wire/records.hpp"
#include "stream/topic/quorum_preset.hpp"
#include "wire_client.hpp"

namespace varve::cli {

Result<stream::Quorum> parse_quorum_preset(std::string_view text) {
  std::string name = normalized(text);
  if (name.ends_with("ised")) name[name.size() - 3] = 'z';
  if (const auto preset = stream::find_quorum_preset(name)) return *preset;
  return bad_value(text, "is not balanced, write-optimized or read-optimized");
}

std::string write_quorum_setting(stream::Quorum preset, std::int64_t replicas) {
  const auto quorum = stream::preset_write_quorum(preset, static_cast<std::uint32_t>(replicas));
  return quorum ? std::to_string(*quorum) : "-1";
}

std::optional<std::int64_t> write_quorum_of(const std::map<std::string, std::string>& settings,
                                            std::int64_t replicas) {
  if (!settings.contains("write.quorum")) return std::nullopt;
  const auto count = [&](const std::string& name, std::int64_t otherwise) {
    const auto found = settings.find(name);
    if (found == settings.end()) return otherwise;
    const auto parsed = parse_count(found->second, 1, INT32_MAX);
    return parsed ? static_cast<std::int64_t>(*parsed) : otherwise;
  };
  return std::max(count("write.quorum", replicas / 2 + 1), count("min.insync.replicas", 1));
}

ReplicaLags replica_lags(const Client& client, const rd_kafka_metadata_t& metadata) {
  const rd_kafka_metadata_topic_t& topic = *metadata.topics;
  const auto partitions = span_of(topic.partitions, topic.partition_cnt);
  wire::Topic<std::int32_t> asked{topic.topic};
  for (const auto& partition : partitions) asked.partitions.push_back(partition.id);
  wire::DescribeLogDirsRequest request;
  request.topics.emplace().push_back(std::move(asked));

  ReplicaLags lags;
  Connection connection = client.connection();
  for (const auto& broker : span_of(metadata.brokers, metadata.broker_cnt)) {
    const bool has_followers_here = std::ranges::any_of(partitions, [&](const auto& partition) {
      return partition.leader != broker.id &&
             std::ranges::count(span_of(partition.replicas, partition.replica_cnt), broker.id) > 0;
    });
    if (!has_followers_here) continue;
    connection.brokers = {{broker.host, std::to_string(broker.port)}};
    const auto follower = WireClient::connect(connection);
    if (!follower) continue;
    const auto response = (*follower)->call(request, 2);
    if (!response) continue;
    for (const auto& directory : response->directories)
      for (const auto& stored : directory.topics)
        for (const auto& partition : stored.partitions)
          if (partition.lag >= 0) lags[{partition.index, broker.id}] = partition.lag;
  }
  for (const auto& partition : partitions) lags[{partition.id, partition.leader}] = 0;
  return lags;
}

}  // namespace varve::cli
