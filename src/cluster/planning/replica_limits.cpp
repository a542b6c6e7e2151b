#include "cluster/planning/replica_limits.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace varve::inline v0::cluster {

std::map<NodeId, std::uint32_t> count_hosted_replicas(const Metadata& metadata) {
  std::map<NodeId, std::uint32_t> counts;
  metadata.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (group.is_internal()) return;
    for (const NodeId node : assignment.replicas) ++counts[node];
    for (const NodeId node : assignment.leaving) ++counts[node];
  });
  return counts;
}

std::uint32_t& ReplicaLimits::hosted(NodeId node) {
  if (!hosted_) hosted_ = count_hosted_replicas(metadata_);
  return (*hosted_)[node];
}

std::uint32_t ReplicaLimits::available(NodeId node) {
  const std::uint32_t limit = limit_of_ ? limit_of_(node) : UINT32_MAX;
  return limit - std::min(limit, hosted(node));
}

bool ReplicaLimits::admit(const GroupId& group, const NodeIds& target) {
  if (group.is_internal()) return true;
  NodeIds added = target;
  if (const Assignment* const old = metadata_.assignment(group))
    std::erase_if(added, [old](NodeId node) { return old->has_host(node); });
  for (const NodeId node : added) {
    if (available(node) > 0) continue;
    refusal_ = {stream::Errc::policy_violation,
                fmt::format("node {} cannot serve more than {} replicas; use fewer, add nodes, or "
                            "raise its topics.node_partitions_max, which by default follows its "
                            "limit of open files (ulimit -n) and broker.memory_bytes, "
                            "and is capped by vm.max_map_count",
                            node, limit_of_(node))};
    return false;
  }
  for (const NodeId node : added) ++hosted(node);
  return true;
}

void ReplicaLimits::check_drain(NodeId node) {
  std::uint64_t elsewhere = 0;
  for (const auto& [id, other] : metadata_.nodes())
    if (id != node && other.state == NodeState::active) elsewhere += available(id);
  if (hosted(node) <= elsewhere) return;
  refusal_ = {stream::Errc::policy_violation,
              fmt::format("node {} has {} replicas, but the others can take only {}; add a node, "
                          "or raise their topics.node_partitions_max",
                          node, hosted(node), elsewhere)};
}

}  // namespace varve::inline v0::cluster
