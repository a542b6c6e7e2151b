// Offsets and memberships as Kafka encodes them in __consumer_offsets.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "stream/group/group_offsets.hpp"

namespace varve::inline v0::stream {

struct OffsetsRecord {
  std::string key{};
  std::optional<std::string> value{};  // nullopt: a tombstone
  std::int64_t time_ms = 0;

  static OffsetsRecord of_offset(const std::string& group, const TopicPartition& partition,
                                 const StoredOffset& stored);
  static OffsetsRecord of_group(const std::string& group, const GroupDescription& state,
                                std::int64_t changed_ms);
  static std::string offset_key(const std::string& group, const TopicPartition& partition);
  static std::string group_key(const std::string& group);
};

}  // namespace varve::inline v0::stream
