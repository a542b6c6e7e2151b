// Where a reset would move a group. Nothing here commits.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct ResetTarget {
  enum class Kind : std::uint8_t { earliest, latest, time, offset, shift };
  Kind kind = Kind::earliest;
  std::int64_t value = 0;  // milliseconds since 1970, an offset, or a number of offsets
};

struct PartitionReset {
  TopicPartition partition{};
  Status status{};
  std::int64_t committed = -1;  // -1: none
  std::int64_t start = 0;
  std::int64_t end = 0;
  std::int64_t offset = 0;  // from `start` to `end`
};

// One result for each partition, in their order. A shift counts from the first record that the group
// can still read. `done` is called as by Service, which must live until then.
VARVE_EXPORT void plan_offset_reset(Service& service, std::string group, GroupType type,
                                    const std::vector<TopicPartition>& partitions,
                                    ResetTarget target, Done<std::vector<PartitionReset>> done);

}  // namespace varve::inline v0::stream
