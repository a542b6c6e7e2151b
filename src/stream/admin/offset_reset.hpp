// Where a reset would move a group. Nothing here commits.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct ResetTarget {
  enum class Kind : std::uint8_t { earliest, latest, time, offset, shift, before_end };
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

struct GroupReset {
  Errc error = Errc::none;  // the coordinator's
  Status refusal{};         // of the first partition that cannot be reset, which the message names
  GroupType type = GroupType::classic;  // a missing group is created with the type of its settings
  bool has_members = false;
  std::vector<PartitionReset> partitions{};
};

// The same for a group of any type.
VARVE_EXPORT void plan_group_reset(Service& service, const std::string& group,
                                   std::vector<TopicPartition> partitions, ResetTarget target,
                                   Done<GroupReset> done);

// The type with which to commit a reset.
VARVE_EXPORT GroupType type_to_reset(const Catalog& catalog, const GroupDescription& group);

}  // namespace varve::inline v0::stream
