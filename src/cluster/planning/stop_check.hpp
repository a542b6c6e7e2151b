// Whether the partitions can do without a node. A pure function.
#pragma once

#include <algorithm>

#include "varve/cluster/admin.hpp"

namespace varve::inline v0::cluster {

// Whether the replicas that pass `counts` can acknowledge writes. A moving partition may have either
// its old or its new members, and the roles of those that leave are not known.
inline bool has_quorums(const PartitionDescription& partition, const auto& counts) {
  const auto suffice = [&](bool ReplicaDescription::*is_left_out) {
    std::uint32_t members = 0, stored = 0, voters = 0, votes = 0;
    for (const ReplicaDescription& replica : partition.replicas) {
      if (replica.*is_left_out) continue;
      const std::uint32_t vote = replica.votes || replica.removing ? 1 : 0;
      ++members;
      voters += vote;
      if (!counts(replica)) continue;
      ++stored;
      votes += vote;
    }
    return members == 0 ||
           (stored >= partition.write_quorum && (voters == 0 || 2 * votes > voters));
  };
  return suffice(&ReplicaDescription::adding) && suffice(&ReplicaDescription::removing);
}

inline StopCheck check_stop_of(std::int32_t node, std::vector<PartitionDescription> partitions) {
  StopCheck check;
  for (PartitionDescription& partition : partitions) {
    const auto is_other = [node](const ReplicaDescription& one) { return one.node != node; };
    const auto works = [&](const ReplicaDescription& one) { return is_other(one) && one.in_sync; };
    if (std::ranges::all_of(partition.replicas, is_other)) continue;
    if (partition.leader >= 0 && has_quorums(partition, works)) continue;
    const bool waiting_helps =
        has_quorums(partition, is_other) ||
        std::ranges::count_if(partition.replicas, works) < std::ssize(partition.replicas) - 1;
    (waiting_helps ? check.blocking : check.unprotected).push_back(std::move(partition));
  }
  return check;
}

}  // namespace varve::inline v0::cluster
