// How far a consumer group is behind its partitions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "stream/admin/report_terms.hpp"
#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct PartitionLag {
  TopicPartition partition{};
  std::int64_t committed = -1;       // -1: none yet
  std::int64_t high_watermark = -1;  // -1: the partition is offline
  std::int64_t lag = -1;             // likewise
  std::int64_t held_back = 0;        // the part of the lag that is behind an open transaction
};

struct MeasuredGroup {
  // Its error is the first of the coordinator's. A share group's members have the assignments of
  // consumers.
  GroupDescription description{};
  std::vector<PartitionLag> partitions{};
};

// Empty for a protocol whose assignments have their own form.
std::vector<TopicPartition> assignment_in(const GroupDescription& group,
                                          const MemberDescription& member);

// A share group's progress in an online partition; before its first fetch, where it will begin.
// `known` is sorted. A partition that was added to one of its topics is read from its first record.
ShareProgress share_progress_in(const std::vector<ShareProgress>& known,
                                const PartitionDescription& partition, bool starts_at_end);

// The retained records of a partition that a share group has not finished.
std::int64_t share_lag(const ShareProgress& progress, const PartitionDescription& partition);

// For all partitions of the topics in which the group has an offset or a member, in order. Without
// an offset, all retained records count. A share group has the topics and the lag of its queue. The
// listing's error is the coordinator's.
// `done` is called as by Service, which must live until then.
VARVE_EXPORT void group_lag(Service& service, std::string group, Done<Listing<PartitionLag>> done);
// The same for several groups, in their order. Each partition is asked once.
VARVE_EXPORT void group_lags(Service& service, const std::vector<std::string>& groups,
                             Done<std::vector<Listing<PartitionLag>>> done);
// The same with their members, for report_group().
VARVE_EXPORT void measure_groups(Service& service, const std::vector<std::string>& groups,
                                 Reach reach, Done<std::vector<MeasuredGroup>> done);

}  // namespace varve::inline v0::stream
