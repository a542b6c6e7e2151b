// Decides who pays for what queues and groups keep on a node's disk. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/finding.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/partition/partition_holds.hpp"

namespace varve::inline v0::stream {

// What one queue or group has not finished in one replica.
struct OwnedBacklog {
  HoldKind kind = HoldKind::queue;
  std::string owner{};
  TopicPartition partition{};
  bool has_letters = false;  // instead of jobs
  Backlog backlog{};
};

// For one topic whose producers add to a hold.
struct HoldVerdict {
  std::vector<std::int32_t> over_limit{};  // the partitions that always refuse them
  std::optional<Finding> over_limit_finding{};
  std::optional<Finding> headroom_finding{};  // if set, all refuse them while space is low
  std::optional<Finding> warning{};

  HoldPressure pressure(std::int32_t partition) const;
  // What is wrong now, if anything.
  const std::optional<Finding>& finding(const DiskBudget& disk) const;
};

// By topic. A queue's jobs and dead letters count together, against the topics of its jobs, and
// `backlogs` has an entry for each of those. `evicts`: the node deletes records instead of filling.
VARVE_EXPORT std::map<std::string, HoldVerdict> judge_holds(
    const std::vector<OwnedBacklog>& backlogs, const DiskBudget& disk, bool evicts);

}  // namespace varve::inline v0::stream
