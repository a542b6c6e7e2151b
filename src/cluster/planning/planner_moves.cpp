// Plans that change where the replicas of a group should be.
#include <utility>

#include <fmt/format.h>

#include "cluster/planning/planner.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::cluster {

void Planner::set_quorums(const GroupId& group, Assignment& assignment) {
  // The voters and the write quorum. Settings that are invalid on this node change nothing.
  const auto quorums = [&](std::uint32_t factor) {
    if (group.is_internal()) return std::pair(factor, factor / 2 + 1);
    const auto [entry, is_new] = quorums_.try_emplace({group.topic, factor}, 0, 0);
    if (is_new) {
      const auto settings = stream::resolve_settings(
          config_ ? *config_ : metadata_.topic(group.topic)->config, broker_, factor);
      if (settings) entry->second = {settings->voters, settings->write_quorum};
    }
    if (entry->second.first != 0) return entry->second;
    return std::pair(std::min(assignment.voters, factor),
                     std::min(assignment.write_quorum, factor));
  };
  auto [voters, write_quorum] = quorums(assignment.factor);
  // Otherwise writes would stop until the new replicas have caught up. Only a default is lower with
  // fewer replicas.
  if (assignment.moving && assignment.previous_factor < assignment.factor)
    write_quorum = std::min(write_quorum, quorums(assignment.previous_factor).second);
  if (voters != assignment.voters) ++assignment.version;
  assignment.voters = voters;
  assignment.write_quorum = write_quorum;
}

void Planner::set_founders(Assignment& assignment) const {
  assignment.founders.clear();
  for (const NodeId id : assignment.replicas) {
    const NodeRecord& node = nodes_.at(id);
    assignment.founders.push_back(
        {seen_.random() >> 1 | 1, node.address, node.directory, assignment.votes(id)});
  }
}

// While a founder is down, the list stays. One that has used its id must not do so again, not even
// from an old copy of its directory. Returns whether the list has changed.
bool Planner::retire_founders(Assignment& assignment, const GroupReport& report) const {
  if (std::ranges::all_of(assignment.replicas, seen_.is_alive)) return false;
  bool changed = false;
  for (Founder& founder : assignment.founders) {
    const NodeRecord* const node = metadata_.node_at(founder.address);
    if (node != nullptr && contains(report.in_sync, node->id))
      changed = std::exchange(founder.directory, 0) != 0 || changed;
  }
  return changed;
}

// An old copy of the survivor's directory must not repeat the recovery. Returns whether it was set.
bool Planner::retire_survivor(Assignment& assignment, const GroupReport& report) {
  const auto votes = [&](NodeId node) { return assignment.votes(node); };
  return std::ranges::count_if(report.in_sync, votes) > 1 &&
         std::exchange(assignment.survivor, -1) >= 0;
}

void Planner::move(const GroupId& group, Assignment next, NodeIds target, std::size_t factor,
                   AutoMove cause) {
  if (!limits_.admit(group, target)) return;
  if (!std::exchange(next.moving, true)) {
    next.previous = next.replicas;
    next.previous_factor = next.factor;
  }
  next.leaving = next.hosts();
  std::erase_if(next.leaving, [&](NodeId node) { return contains(target, node); });
  next.replicas = std::move(target);
  next.automatic = cause;
  next.factor = static_cast<std::uint32_t>(factor);
  ++next.version;
  set_quorums(group, next);
  plan_.changes.push_back(put(group, next));
  const TopicPartition name = metadata_.name_of(group);
  plan_.events.push_back({"partition_moving", name.topic, name.partition, to_text(next.replicas)});
}

bool Planner::may_grow(const GroupId& group, const NodeIds& replicas) {
  return std::ssize(replicas) < stream::default_replicas && replicas.size() < placement().size() &&
         metadata_.level() >= growth_level && metadata_.is_growing(group.topic);
}

void Planner::end_growth(const Uuid& topic) {
  if (metadata_.is_growing(topic)) plan_.changes.push_back({growing_entry(topic).key});
}

// Replicas that nobody has asked for must not keep a node from being decommissioned. The removal of
// a lost node lowers nothing.
std::size_t Planner::fitting_factor(const GroupId& group, const Assignment& old) {
  if (group.is_internal()) return internal_factor();
  if (std::ranges::all_of(old.replicas, [this](NodeId node) { return is_active(node); }) ||
      !metadata_.is_growing(group.topic))
    return old.factor;
  const std::size_t least =
      stream::least_write_quorum(metadata_.topic(group.topic)->config, broker_);
  return std::min<std::size_t>(old.factor, std::max(placement().size(), least));
}

void Planner::repair(const GroupId& group, const Assignment& old, std::size_t& growths_left) {
  std::size_t factor = fitting_factor(group, old);
  NodeIds target = old.replicas;
  // A node that is down would only stall the move.
  const auto choose = [&] {
    NodeIds staying = target;
    std::erase_if(staying, [this](NodeId node) { return !is_active(node); });
    const auto chosen = placement().extend(staying);
    if (chosen && !group.is_internal() && limits_.available(*chosen) == 0)
      return std::optional<NodeId>();
    return chosen && seen_.is_usable(*chosen) && seen_.is_alive(*chosen) ? chosen : std::nullopt;
  };
  const auto draining = [&] {
    return std::find_if(target.begin(), target.end(), [this](NodeId id) { return !is_active(id); });
  };
  while (target.size() > factor && draining() != target.end()) target.erase(draining());
  while (target.size() > factor) placement().shrink(target);
  while (draining() != target.end() || target.size() < factor) {
    const auto chosen = choose();
    if (!chosen) break;
    if (draining() == target.end()) {
      target.push_back(*chosen);
    } else {
      *draining() = *chosen;
    }
  }
  if (target != old.replicas || factor != old.factor)
    return move(group, old, std::move(target), factor);

  while (growths_left > 0 && !old.moving && target.size() == factor && may_grow(group, target) &&
         can_move(group, old.replicas)) {
    const auto chosen = choose();
    if (!chosen) break;
    target.push_back(*chosen);
    ++factor;
  }
  if (factor != old.factor) {
    --growths_left;
    return move(group, old, std::move(target), factor, AutoMove::healing);
  }

  Assignment next = old;
  const GroupReport* const report = seen_.report(group);
  const bool completes = (old.moving || !old.founders.empty()) && report != nullptr &&
                         report->settled && report->version == old.version;
  if (completes) {
    next.moving = false;
    next.automatic = AutoMove::none;
    next.leaving = next.previous = {};
    next.previous_factor = 0;
    next.founders.clear();
  }
  const bool retires =
      report != nullptr && (retire_founders(next, *report) || retire_survivor(next, *report));
  set_quorums(group, next);  // the broker's defaults may have changed
  if (completes || retires || next.version != old.version || next.write_quorum != old.write_quorum)
    plan_.changes.push_back(put(group, next));
  if (!completes || !old.moving) return;
  const TopicPartition name = metadata_.name_of(group);
  plan_.events.push_back({"partition_moved", name.topic, name.partition, to_text(next.replicas)});
}

Status Planner::add(const command::Reassign& command) {
  const TopicPartition& name = command.partition;
  const NodeIds& target = command.replicas;
  const bool is_coordinator = name == metadata_.name_of(coordinator_group);
  const auto group = is_coordinator ? coordinator_group : metadata_.find(name);
  if (name == metadata_.name_of(metadata_group))
    return {stream::Errc::invalid_request, "the controller chooses the voters of the metadata"};
  if (!group) return stream::unknown_partition(name);
  if (target.empty()) return cancel_move(*group);
  if (Status status = check_nodes(target); !status.ok()) return status;
  if (Status status = check_quorum(*group, target.size()); !status.ok()) return status;
  if (is_coordinator && target.size() != internal_factor()) {
    return {stream::Errc::invalid_replica_assignment,
            fmt::format("the coordinator must have {} replicas", internal_factor())};
  }
  const Assignment& old = *metadata_.assignment(*group);
  if (target.size() < old.factor) end_growth(group->topic);
  if (target != old.replicas || target.size() != old.factor)
    move(*group, old, target, target.size());
  return {};
}

Status Planner::cancel_move(const GroupId& group) {
  const Assignment& old = *metadata_.assignment(group);
  const TopicPartition name = metadata_.name_of(group);
  if (!old.moving) {
    return {stream::Errc::no_reassignment_in_progress,
            fmt::format("partition {} of '{}' is not moving", name.partition, name.topic)};
  }
  Status status = check_nodes(old.previous);
  if (status.ok()) status = check_quorum(group, old.previous_factor);
  if (!status.ok()) return {status.code, "the move cannot be cancelled: " + status.message};
  if (old.previous_factor < old.factor) end_growth(group.topic);
  move(group, old, old.previous, old.previous_factor);
  return {};
}

Status Planner::add(const command::SetReplicas& command) {
  const TopicRecord* const topic = metadata_.topic(command.topic);
  if (topic == nullptr) return stream::unknown_topic(command.topic);
  if (Status status = check_factor(command.factor); !status.ok()) return status;
  if (Status status = check_quorum({topic->id, 0}, command.factor); !status.ok()) return status;
  end_growth(topic->id);
  for (GroupId group{topic->id, 0}; group.partition < topic->partitions; ++group.partition) {
    const Assignment& old = *metadata_.assignment(group);
    NodeIds target = old.replicas;
    while (target.size() > command.factor) placement().shrink(target);
    while (target.size() < command.factor) target.push_back(*placement().extend(target));
    if (target != old.replicas || command.factor != old.factor)
      move(group, old, std::move(target), command.factor);
  }
  return {};
}

// A move ends only when all its nodes are in sync. So a partition either gives up every replica on
// a node that is down, or stays as it is.
std::optional<NodeIds> Planner::replace(NodeIds replicas,
                                        const std::function<bool(NodeId)>& is_gone) {
  for (NodeId& node : replicas) {
    if (!is_gone(node)) continue;
    NodeIds staying = replicas;
    std::erase_if(staying, is_gone);
    const auto chosen = placement().extend(staying);
    if (!chosen || !seen_.is_usable(*chosen)) return std::nullopt;
    node = *chosen;
  }
  return replicas;
}

void Planner::replace_down_replicas(const GroupId& group, const Assignment& old) {
  if (seen_.report(group) == nullptr) return;
  auto target = replace(old.replicas, seen_.is_down);
  if (!target) return;
  move(group, old, *std::move(target), old.factor);
  ++plan_.result;
}

void Planner::even_out(const std::vector<GroupId>& groups, std::size_t steps_max, AutoMove cause) {
  std::vector<NodeIds> targets;
  targets.reserve(groups.size());
  for (const GroupId& group : groups) targets.push_back(metadata_.assignment(group)->replicas);
  placement().rebalance(targets, steps_max);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const Assignment& old = *metadata_.assignment(groups[i]);
    if (targets[i] == old.replicas) continue;
    move(groups[i], old, std::move(targets[i]), old.factor, cause);
    ++plan_.result;
  }
}

Status Planner::add(const command::Rebalance& /*command*/) {
  std::vector<GroupId> groups;
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (group.is_internal()) return;
    if (std::ranges::any_of(assignment.replicas, seen_.is_down))
      return replace_down_replicas(group, assignment);
    groups.push_back(group);
  });
  even_out(groups, SIZE_MAX, AutoMove::none);
  return {};
}

Status Planner::add(const command::RecoverGroup& command) {
  const Assignment* const old = metadata_.assignment(command.group);
  if (old == nullptr || command.group == metadata_group || old->generation != command.generation ||
      (command.survivor >= 0 ? !old->has_host(command.survivor) : old->replicas.empty()) ||
      seen_.report(command.group) != nullptr) {
    return {stream::Errc::invalid_request,
            "a partition has changed while its replicas were examined; try again"};
  }
  Assignment next = *old;
  ++next.generation;
  ++next.version;
  next.restored_end = -1;
  next.restarts_empty = command.survivor < 0;
  next.survivor = next.restarts_empty ? next.replicas.front() : command.survivor;
  next.founders.clear();
  next.start_offset = 0;  // beyond the survivor's end, it would delete new records
  plan_.changes.push_back(put(command.group, next));
  const TopicPartition name = metadata_.name_of(command.group);
  plan_.events.push_back({"partition_recovered", name.topic, name.partition,
                          command.survivor < 0 ? "" : std::to_string(command.survivor)});
  return {};
}

}  // namespace varve::inline v0::cluster
