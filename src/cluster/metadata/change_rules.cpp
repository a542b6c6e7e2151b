#include "cluster/metadata/change_rules.hpp"

namespace varve::inline v0::cluster {
namespace {

std::string_view find_broken_group_rule(const Assignment& old, const Assignment& next,
                                        const Metadata& after) {
  if (next.version < old.version || next.generation < old.generation)
    return "a group's version and generation never fall";
  if (next.start_offset < old.start_offset && next.generation == old.generation)
    return "only a forced recovery lowers a start offset";
  const NodeIds hosts = next.hosts();
  for (const NodeId node : hosts) {
    if (std::ranges::count(hosts, node) != 1) return "a node has at most one replica of a group";
    if (!old.has_host(node) && after.node(node) == nullptr)
      return "replicas are placed on known nodes";
  }
  // A node deletes a replica that is no longer listed.
  const bool ends_move = old.moving && !next.moving && next.replicas == old.replicas;
  for (const NodeId node : old.hosts())
    if (!next.has_host(node) && after.node(node) != nullptr && !ends_move)
      return "a node keeps its replica until the move has ended";
  return {};
}

}  // namespace

std::string_view find_broken_rule(const Metadata& before, const Changes& changes) {
  if (changes.empty()) return {};
  Metadata after = before;
  const auto delta = after.apply(changes, before.position());
  if (!delta) return "every record can be decoded";
  if (after.level() < before.level() || after.level_min() < before.level_min())
    return "the protocol level never falls";
  if (before.cluster() &&
      (!after.cluster() || after.cluster()->next_node < before.cluster()->next_node))
    return "node ids are not reused";
  const Assignment none;
  for (const GroupId& group : delta->groups) {
    const Assignment* const old = before.assignment(group);
    const Assignment* const next = after.assignment(group);
    if (next == nullptr) continue;
    const auto rule = find_broken_group_rule(old != nullptr ? *old : none, *next, after);
    if (!rule.empty()) return rule;
  }
  return {};
}

}  // namespace varve::inline v0::cluster
