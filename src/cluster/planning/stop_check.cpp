#include "cluster/planning/stop_check.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "stream/api/checks.hpp"

namespace varve::inline v0::cluster {
namespace {

bool is_failed_replica(const stream::Finding& finding) {
  return finding.check == stream::checks::replica_failed.name;
}

// The nodes that remain when one is stopped.
class RemainingNodes {
 public:
  RemainingNodes(NodeId stopped, const std::map<NodeId, NodeReport>& reports)
      : stopped_(stopped), reports_(reports) {}

  // A failed replica still counts as in sync for some seconds.
  bool stores(const PartitionDescription& partition, const ReplicaDescription& replica) const {
    const auto has_failed = [&](const stream::Finding& one) {
      return is_failed_replica(one) && one.scope.topic == partition.topic;
    };
    return replica.node != stopped_ && replica.in_sync && obstacle(replica.node).empty() &&
           std::ranges::none_of(reports_.at(replica.node).condition.findings, has_failed);
  }

  // Any of the voters may become the leader, and needs its own links to the quorums.
  bool serve(const PartitionDescription& partition) const {
    const auto works = [&](const ReplicaDescription& one) { return stores(partition, one); };
    const auto could_lead = [&](const ReplicaDescription& leader) {
      return !leader.votes || !works(leader) ||
             has_quorums(partition, [&](const ReplicaDescription& one) {
               return works(one) && are_linked(leader.node, one.node);
             });
    };
    return partition.leader >= 0 && has_quorums(partition, works) &&
           std::ranges::all_of(partition.replicas, could_lead);
  }

  std::vector<std::string> faults(const std::set<NodeId>& nodes) const {
    std::vector<std::string> all;
    for (const NodeId id : nodes) {
      if (id == stopped_) continue;
      if (const std::string why = obstacle(id); !why.empty()) {
        all.push_back(fmt::format("node {} {}", id, why));
        continue;
      }
      for (const stream::Finding& one : reports_.at(id).condition.findings)
        if (is_failed_replica(one)) all.push_back(fmt::format("node {}: {}", id, one.cause));
      for (const NodeId other : nodes)
        if (other > id && other != stopped_ && obstacle(other).empty() && !are_linked(id, other))
          all.push_back(fmt::format("the link between nodes {} and {} is broken", id, other));
    }
    return all;
  }

 private:
  bool is_full(NodeId id) const {
    const auto found = reports_.find(id);
    return found != reports_.end() && found->second.condition.health == Health::disk_full;
  }

  // Why the node cannot store writes; empty if it can.
  std::string obstacle(NodeId id) const {
    const auto found = reports_.find(id);
    if (found == reports_.end()) return "does not respond";
    const NodeCondition& now = found->second.condition;
    // A full node takes no records, and may need a restart to get space. Another full one that can
    // still write stands in for it in the cluster's own logs, which use the reserve.
    const bool works = now.health == Health::up || now.health == Health::catching_up ||
                       now.health == Health::disk_slow || (is_full(id) && is_full(stopped_));
    if (!works || (is_full(id) && !found->second.serves))
      return fmt::format("is {} ({})", stream::to_text(now.health), now.reason);
    return found->second.serves ? "" : "is starting or stopping";
  }

  bool are_linked(NodeId one, NodeId other) const {
    return !contains(reports_.at(one).unreached, other) &&
           !contains(reports_.at(other).unreached, one);
  }

  const NodeId stopped_;
  const std::map<NodeId, NodeReport>& reports_;
};

}  // namespace

StopExplanation explain_stop_of(NodeId node, std::vector<PartitionDescription> partitions,
                                const std::map<NodeId, NodeReport>& reports) {
  // It stores nothing, and a restart may be the repair.
  if (const auto own = reports.find(node);
      own != reports.end() && has_dead_disk(own->second.condition.health) && !own->second.serves)
    return {};
  const RemainingNodes remaining(node, reports);
  StopExplanation check;
  std::set<NodeId> needed;
  for (PartitionDescription& partition : partitions) {
    const auto is_other = [node](const ReplicaDescription& one) { return one.node != node; };
    const auto is_absent = [&](const ReplicaDescription& one) {
      return is_other(one) && !remaining.stores(partition, one);
    };
    if (std::ranges::all_of(partition.replicas, is_other) || remaining.serve(partition)) continue;
    const bool waiting_helps =
        has_quorums(partition, is_other) || std::ranges::any_of(partition.replicas, is_absent);
    if (waiting_helps)
      for (const ReplicaDescription& replica : partition.replicas) needed.insert(replica.node);
    (waiting_helps ? check.blocking : check.unprotected).push_back(std::move(partition));
  }
  check.causes = remaining.faults(needed);
  return check;
}

}  // namespace varve::inline v0::cluster
