#include "damage.hpp"

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "common/legacy_error_texts.hpp"
#include "kafka/wire/records.hpp"
#include "kafka/wire/transactions.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// varve's message for an online partition has a line for each damaged range, in order.
std::optional<Obstacle> next_damage(std::string_view lines, std::int64_t position) {
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    const auto range = legacy::damaged_offsets(line);
    if (!range) continue;
    Obstacle damage{std::string(line), true};
    damage.begin = static_cast<std::int64_t>(range->begin.value);
    damage.end = static_cast<std::int64_t>(range->end.value);
    if (damage.end > position) return damage;
  }
  return std::nullopt;
}

void read_obstacles(const wire::DescribeProducersResponse& response,
                    const PartitionOffsets& positions, std::map<TopicPartition, Obstacle>& found) {
  for (const auto& topic : response.topics) {
    for (const auto& partition : topic.partitions) {
      const TopicPartition id{topic.name, partition.index};
      if (!positions.contains(id)) return;
      const auto code = static_cast<int>(partition.error);
      const std::string message = partition.message.value_or("");
      if (code == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR) found[id] = {"it is offline: " + message};
      if (const auto damage = next_damage(code == 0 ? message : "", positions.at(id)))
        found[id] = *damage;
    }
  }
}

// The offsets for one of ListOffsets' special times, by partition.
std::map<std::int32_t, std::int64_t> special_offsets(WireClient& leader,
                                                     const wire::Topic<std::int32_t>& topic,
                                                     std::int64_t time) {
  wire::ListOffsetsRequest request;
  request.topics.push_back({topic.name});
  for (const std::int32_t index : topic.partitions)
    request.topics[0].partitions.push_back({.index = index, .timestamp = time});
  std::map<std::int32_t, std::int64_t> offsets;
  const auto response = leader.call(request, 8);
  if (!response || response->topics.empty()) return offsets;
  for (const auto& one : response->topics[0].partitions)
    if (one.error == wire::Code::none) offsets[one.index] = one.offset;
  return offsets;
}

void find_downloads(WireClient& leader, const wire::Topic<std::int32_t>& topic,
                    const PartitionOffsets& positions, std::map<TopicPartition, Obstacle>& found) {
  constexpr std::int64_t earliest_local = -4;
  auto local = special_offsets(leader, topic, earliest_local);
  for (const auto& [index, start] : special_offsets(leader, topic, RD_KAFKA_OFFSET_BEGINNING)) {
    const auto position = positions.find({topic.name, index});
    if (position == positions.end() || std::max(position->second, start) >= local[index]) continue;
    found.emplace(position->first,
                  Obstacle{.text = fmt::format("the offsets before {} are in the object store, "
                                               "which is unavailable or slow; check the "
                                               "store and the broker's log",
                                               local[index]),
                           .is_download = true});
  }
}

}  // namespace

Result<wire::MetadataResponse> metadata_of(const Connection& connection,
                                           const PartitionOffsets& partitions) {
  wire::MetadataRequest request{.allow_creation = false};
  auto& topics = request.topics.emplace();
  for (const auto& [id, offset] : partitions)
    if (topics.empty() || topics.back().name != id.topic) topics.push_back({.name = id.topic});
  const auto client = WireClient::connect(connection);
  if (!client.has_value()) return client.error();
  return (*client)->call(request, 4);
}

std::map<TopicPartition, Obstacle> find_obstacles(Connection connection,
                                                  const PartitionOffsets& positions) {
  std::map<TopicPartition, Obstacle> found;
  if (positions.empty()) return found;
  const auto metadata = metadata_of(connection, positions);
  if (!metadata) return found;
  for (const auto& broker : metadata->brokers) {
    connection.brokers = {{broker.host, std::to_string(broker.port)}};
    for (const auto& topic : metadata->topics) {
      wire::Topic<std::int32_t> led{topic.name.value_or("")};
      for (const auto& partition : topic.partitions)
        if (partition.leader == broker.id && positions.contains({led.name, partition.index}))
          led.partitions.push_back(partition.index);
      if (led.partitions.empty()) continue;
      const auto leader = WireClient::connect(connection);
      if (!leader) break;
      const auto response = (*leader)->call(wire::DescribeProducersRequest{{led}}, 0);
      if (!response) break;
      read_obstacles(*response, positions, found);
      find_downloads(**leader, led, positions, found);
    }
  }
  return found;
}

}  // namespace varve::cli
