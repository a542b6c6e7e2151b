// Whether partitions can take writes, now or without a node. Pure functions.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cluster/protocol/messages.hpp"

namespace varve::inline v0::cluster {

// Whether the replicas that pass `counts` can acknowledge writes. A moving partition may have either
// its old or its new members, and the roles of those that leave are not known.
bool has_quorums(const PartitionDescription& partition, const auto& counts) {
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

inline Status no_such_node(NodeId node) {
  return {stream::Errc::broker_id_not_registered, "there is no node " + std::to_string(node)};
}

// `reports` has one for each node that has replied. The replicas on any other do not count.
VARVE_EXPORT StopExplanation explain_stop_of(NodeId node,
                                             std::vector<PartitionDescription> partitions,
                                             const std::map<NodeId, NodeReport>& reports);

}  // namespace varve::inline v0::cluster
