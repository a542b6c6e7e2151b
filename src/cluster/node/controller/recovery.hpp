// Admin::recover_partitions(): finds the groups that have lost their majority, and restarts them.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "cluster/node/controller/commands.hpp"
#include "cluster/node/gossip/gossip.hpp"

namespace varve::inline v0::cluster {

struct ProbedReplica {
  NodeId node = -1;
  std::string address{};
  ProbeResult result{};
};

// Given all replicas that still exist: the node with the most complete copy, -1 if there is no copy,
// or nullopt if the group can still elect a leader.
VARVE_EXPORT std::optional<NodeId> choose_survivor(const std::vector<ProbedReplica>& replicas);

void recover_groups(NodeCore& core, const Gossip& gossip, Commands& commands, bool dry_run,
                    Done<Response<std::vector<PartitionRecovery>>> done);

}  // namespace varve::inline v0::cluster
