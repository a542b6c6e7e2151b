// Plans that move replicas without an operator.
#include <utility>

#include "cluster/planning/planner.hpp"

namespace varve::inline v0::cluster {

bool Planner::can_move(const GroupId& group, const NodeIds& nodes) const {
  return seen_.report(group) != nullptr && std::ranges::all_of(nodes, [this](NodeId node) {
           return seen_.is_usable(node) || (seen_.is_slow && seen_.is_slow(node));
         });
}

// A move that is stuck copies nothing, and must not hold up the others.
std::size_t Planner::free_moves(AutoMove cause, std::size_t moves_max) const {
  std::size_t busy = 0;
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (assignment.automatic == cause && can_move(group, assignment.replicas)) ++busy;
  });
  return moves_max - std::min(busy, moves_max);
}

// The metadata and the coordinator come first, because everything else depends on them.
HealingPlan Planner::heal(const NodeIds& lost, std::size_t moves_max) {
  HealingPlan healing;
  const std::size_t allowed = free_moves(AutoMove::healing, moves_max);
  const auto is_lost = [&](NodeId node) { return contains(lost, node); };
  metadata_.for_each_group([&](const GroupId& group, const Assignment& old) {
    // A spare whose disk has filled up would never finish its copy.
    const auto is_gone = [&](NodeId node) {
      const bool is_spare = old.automatic == AutoMove::healing && !contains(old.previous, node);
      return is_lost(node) || (is_spare && seen_.is_disk_full(node));
    };
    NodeIds staying = old.replicas;
    if (std::erase_if(staying, is_gone) == 0) {
      if (std::ranges::any_of(old.leaving, is_lost) && !can_move(group, staying))
        ++healing.without_quorum;
      return;
    }
    if (!can_move(group, staying)) {
      ++healing.without_quorum;
    } else if (auto target = replace(old.replicas, is_gone); !target) {
      ++healing.without_spare;
    } else if (plan_.result < allowed) {
      const std::size_t before = plan_.changes.size();
      move(group, old, *std::move(target), old.factor, AutoMove::healing);
      ++(plan_.changes.size() > before ? plan_.result : healing.without_spare);
    }
  });
  healing.plan = std::move(plan_);
  return healing;
}

Plan Planner::balance(std::size_t moves_max) {
  std::vector<GroupId> groups;
  bool yields = false;  // to healing and to an operator
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (assignment.moving) {
      yields = yields || assignment.automatic != AutoMove::balancing;
    } else if (!group.is_internal() && can_move(group, assignment.replicas)) {
      groups.push_back(group);
    }
  });
  if (!yields) even_out(groups, free_moves(AutoMove::balancing, moves_max), AutoMove::balancing);
  return std::move(plan_);
}

}  // namespace varve::inline v0::cluster
