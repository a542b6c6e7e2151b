#include "topic_replicas.hpp"

#include <algorithm>

#include "cli/parse.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

constexpr WireClient::Api describe_log_dirs{35, 2};

void read_lags(WireReader& response, std::int32_t node, ReplicaLags& lags) {
  response.integer<std::int32_t>();  // throttle time
  for (std::size_t directories = response.count(); directories > 0; --directories) {
    response.integer<std::int16_t>();  // error code
    response.string();                 // path
    for (std::size_t topics = response.count(); topics > 0; --topics) {
      response.string();
      for (std::size_t partitions = response.count(); partitions > 0; --partitions) {
        const auto partition = response.integer<std::int32_t>();
        response.integer<std::int64_t>();  // size
        const auto lag = response.integer<std::int64_t>();
        response.integer<std::int8_t>();  // whether it is a future replica
        response.end();
        if (lag >= 0 && response.status()) lags[{partition, node}] = lag;
      }
      response.end();
    }
    response.end();
  }
}

}  // namespace

Result<stream::Quorum> parse_quorum_preset(std::string_view text) {
  std::string name = normalized(text);
  std::ranges::replace(name, '_', '-');
  if (name == "balanced") return stream::Quorum::balanced;
  if (name == "write-optimized" || name == "write-optimised")
    return stream::Quorum::write_optimized;
  if (name == "read-optimized" || name == "read-optimised") return stream::Quorum::read_optimized;
  return bad_value(text, "is not balanced, write-optimized or read-optimized");
}

std::string write_quorum_setting(stream::Quorum preset, std::int64_t replicas) {
  if (preset == stream::Quorum::balanced) return "-1";  // a majority, also after RF changes
  if (preset == stream::Quorum::read_optimized) return std::to_string(replicas);
  return std::to_string(std::max<std::int64_t>(replicas / 2, 1));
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
  WireWriter request;
  request.count(1).string(std::string(topic.topic)).count(partitions.size());
  for (const auto& partition : partitions) request.integer(partition.id);
  request.end().end();

  ReplicaLags lags;
  Connection connection = client.connection();
  for (const auto& broker : span_of(metadata.brokers, metadata.broker_cnt)) {
    const bool has_followers_here = std::ranges::any_of(partitions, [&](const auto& partition) {
      return partition.leader != broker.id &&
             std::ranges::count(span_of(partition.replicas, partition.replica_cnt), broker.id) > 0;
    });
    if (!has_followers_here) continue;
    connection.brokers = {{broker.host, std::to_string(broker.port)}};
    const auto wire = WireClient::connect(connection);
    if (!wire) continue;
    if (auto response = (*wire)->call(describe_log_dirs, request))
      read_lags(*response, broker.id, lags);
  }
  for (const auto& partition : partitions) lags[{partition.id, partition.leader}] = 0;
  return lags;
}

}  // namespace varve::cli
