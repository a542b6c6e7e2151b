// Decides who pays for what holds keep on a node's disk. It does no I/O.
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

// What one hold keeps in one replica.
struct OwnedBacklog {
  HoldKind kind = HoldKind::queue;
  std::string owner{};  // empty if it is the topic itself
  TopicPartition partition{};
  bool has_letters = false;  // instead of jobs
  Backlog backlog{};
};

// For one topic whose producers add to a hold.
struct HoldVerdict {
  std::vector<std::int32_t> over_limit{};  // the partitions that always refuse them
  std::optional<Finding> over_limit_finding{};
  std::optional<Finding> headroom_finding{};  // if set, all refuse them while space is low
  HoldPressure in_headroom{};                 // says how low
  std::optional<Finding> warning{};

  HoldPressure pressure(std::int32_t partition) const;
  // What is wrong now, if anything.
  const std::optional<Finding>& finding(const DiskBudget& disk) const;
};

// By topic. A queue's jobs and dead letters count together, against the topics of its jobs, and
// `backlogs` has an entry for each of those. `evicts`: the node deletes records instead of filling.
VARVE_EXPORT std::map<std::string, HoldVerdict> judge_holds(
    const std::vector<OwnedBacklog>& backlogs, const DiskBudget& disk, bool evicts);

// For a topic that keeps `size` bytes only because it lacks delete.finished.jobs.
Finding finished_jobs_finding(const std::string& topic, std::int64_t size);

}  // namespace varve::inline v0::stream
