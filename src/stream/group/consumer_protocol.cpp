// Kafka's "consumer" protocol. Later versions only add fields at the end, which are ignored.
#include <map>

#include "stream/api/groups.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

std::optional<std::vector<std::string>> decode_subscription(std::string_view metadata) {
  WireReader in(metadata);
  in.i16();
  std::vector<std::string> topics;
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left) topics.push_back(in.string16());
  if (!in.ok()) return std::nullopt;
  return topics;
}

std::optional<std::vector<TopicPartition>> decode_assignment(std::string_view encoded) {
  constexpr std::size_t name_bytes_max = 249;  // it is copied for each partition
  std::vector<TopicPartition> partitions;
  if (encoded.empty()) return partitions;
  WireReader in(encoded);
  in.i16();
  for (std::size_t topics = in.count(); topics > 0 && in.ok(); --topics) {
    const std::string topic = in.string16();
    if (topic.size() > name_bytes_max) in.fail();
    for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
      partitions.push_back({topic, in.i32()});
  }
  if (!in.ok()) return std::nullopt;
  return partitions;
}

std::string encode_subscription(const std::vector<std::string>& topics) {
  WireWriter out;
  out.i16(0).count(topics.size());
  for (const std::string& topic : topics) out.string16(topic);
  return out.count(0).take();  // empty user data
}

std::string encode_assignment(std::vector<TopicPartition> partitions) {
  std::map<std::string, std::vector<std::int32_t>> topics;
  for (TopicPartition& one : partitions) topics[std::move(one.topic)].push_back(one.partition);
  WireWriter out;
  out.i16(0).count(topics.size());
  for (const auto& [topic, numbers] : topics) {
    out.string16(topic).count(numbers.size());
    for (const std::int32_t number : numbers) out.i32(number);
  }
  return out.count(0).take();
}

}  // namespace varve::inline v0::stream
