#include "stream/topic/metadata_format.hpp"

#include <utility>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

std::string topic_key(const TopicMetadata& topic) { return std::string(topic_prefix) + topic.name; }

std::string encode_topic(const TopicMetadata& topic) {
  WireWriter out = WireWriter::versioned();
  out.string(topic.name).uuid(topic.id).count(topic.partitions.size()).count(topic.config.size());
  for (const auto& [name, value] : topic.config) out.string(name).string(value);
  return out.take();
}

std::optional<TopicMetadata> decode_topic(std::string_view value) {
  WireReader in = WireReader::versioned(value);
  TopicMetadata topic{in.string(), in.uuid()};
  const std::int32_t partitions = in.i32();
  for (std::size_t left = in.count(); left > 0; --left) {
    std::string name = in.string();
    topic.config[std::move(name)] = in.string();
  }
  if (!in.done() || partitions < 1 || !check_topic_name(topic.name).ok()) return std::nullopt;
  topic.partitions.resize(static_cast<std::size_t>(partitions));
  return topic;
}

std::string value_key(std::string_view space, std::string_view key) {
  return std::string(value_prefix) + std::string(space) + "/" + std::string(key);
}

Status prepare_values(std::string_view space, std::vector<KeyValue>& changes) {
  constexpr std::size_t values_bytes_max = 256u << 10;
  if (space.empty() || space.find('/') != std::string::npos)
    return {Errc::invalid_request, "a space needs a name without '/'"};
  std::size_t size = 0;
  for (KeyValue& change : changes) {
    size += change.key.size() + (change.value ? change.value->size() : 0);
    change.key = value_key(space, change.key);
  }
  if (size > values_bytes_max)
    return {Errc::message_too_large, "one write of values is limited to 256 KiB"};
  return {};
}

}  // namespace varve::inline v0::stream
