#include "damage.hpp"

#include <charconv>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "kafka/wire/transactions.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// Takes `before` and a number off the front of `line`.
bool take_offset(std::string_view& line, std::string_view before, std::int64_t& offset) {
  if (!line.starts_with(before)) return false;
  const auto [end, error] =
      std::from_chars(line.data() + before.size(), line.data() + line.size(), offset);
  line.remove_prefix(static_cast<std::size_t>(end - line.data()));
  return error == std::errc();
}

// varve's message for an online partition has a line for each damaged range, in order.
std::optional<Obstacle> next_damage(std::string_view lines, std::int64_t position) {
  while (!lines.empty()) {
    std::string_view line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(lines.size(), line.size() + 1));
    Obstacle damage{std::string(line), true};
    if (take_offset(line, "offsets [", damage.begin) && take_offset(line, ", ", damage.end) &&
        damage.end > position)
      return damage;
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

}  // namespace

std::map<TopicPartition, Obstacle> find_obstacles(const Client& client,
                                                  const PartitionOffsets& positions) {
  std::set<std::string> topics;
  for (const auto& [id, offset] : positions) topics.insert(id.topic);
  std::map<TopicPartition, Obstacle> found;
  Connection connection = client.connection();
  for (const std::string& name : topics) {
    const Result<KafkaMetadata> metadata = client.topic(name);
    if (!metadata.has_value()) break;
    const rd_kafka_metadata_topic_t& topic = *(*metadata)->topics;
    for (const auto& broker : span_of((*metadata)->brokers, (*metadata)->broker_cnt)) {
      std::vector<std::int32_t> led;
      for (const auto& partition : span_of(topic.partitions, topic.partition_cnt))
        if (partition.leader == broker.id && positions.contains({name, partition.id}))
          led.push_back(partition.id);
      if (led.empty()) continue;
      connection.brokers = {{broker.host, std::to_string(broker.port)}};
      const auto leader = WireClient::connect(connection);
      if (!leader) continue;
      if (const auto response = (*leader)->call(wire::DescribeProducersRequest{{{name, led}}}, 0))
        read_obstacles(*response, positions, found);
    }
  }
  return found;
}

}  // namespace varve::cli
