#include "cluster/restore/restore_plan.hpp"

#include <algorithm>
#include <optional>

#include "cluster/metadata/record_format.hpp"

namespace varve::inline v0::cluster {

LogCuts choose_copies(const Metadata& metadata, const std::map<NodeId, StartState>& nodes) {
  // Among equal copies, the preferred leaders spread the work.
  const auto rank = [&](NodeId node, const ReplicaCopy& copy) {
    const NodeIds hosts = metadata.assignment(copy.group)->hosts();
    return std::pair(copy.progress(), hosts.end() - std::ranges::find(hosts, node));
  };
  std::map<GroupId, LogCut> best;
  for (const auto& [node, state] : nodes) {
    for (const ReplicaCopy& copy : state.replicas) {
      if (metadata.assignment(copy.group) == nullptr) continue;
      LogCut& chosen = best[copy.group];
      if (chosen.node < 0 || rank(node, copy) > rank(chosen.node, chosen.copy))
        chosen = {node, copy, copy.end};
    }
  }
  const auto has_snapshot = [&](NodeId id) { return nodes.contains(id) && nodes.at(id).is_member; };
  LogCuts logs;
  metadata.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (group == metadata_group || assignment.replicas.empty()) return;
    if (const auto found = best.find(group); found != best.end()) {
      if (found->second.copy.index > 0) logs.push_back(found->second);
    } else if (assignment.version <= 1 && std::ranges::all_of(assignment.replicas, has_snapshot)) {
      logs.push_back({-1, {group, assignment.generation}});  // it has never been anywhere else
    }
  });
  return logs;
}

StartOffsets common_starts(const LogCuts& logs, const std::map<NodeId, StartState>& nodes) {
  std::optional<StartOffsets> common;
  for (const auto& [node, state] : nodes) {
    // A log that no snapshot has yet is as old as the earliest one.
    const auto supplies = [id = node](const LogCut& log) { return log.node == id || log.node < 0; };
    if (!state.is_member || std::ranges::none_of(logs, supplies)) continue;
    StartOffsets next;
    for (const auto& [group, offset] : state.starts)
      next[group] = common ? std::min(offset, (*common)[group]) : offset;
    common = std::move(next);
  }
  return common.value_or(StartOffsets());
}

KeyValue restored_entry(std::uint32_t generation) {
  return {"restored", encode_record(generation)};
}

Changes plan_restore(const Metadata& metadata, const LogCuts& logs, const StartOffsets& starts,
                     std::uint32_t generation) {
  Changes changes;
  for (const LogCut& log : logs) {
    Assignment next = *metadata.assignment(log.copy.group);
    next.generation = std::max(next.generation, log.copy.generation) + 1;
    ++next.version;
    next.restarts_empty = log.node < 0;
    next.survivor = next.restarts_empty ? next.replicas.front() : log.node;
    next.restored_end = log.end;
    const auto start = starts.find(log.copy.group);
    next.start_offset =
        start == starts.end() ? 0 : std::min({start->second, next.start_offset, log.end});
    next.founders.clear();
    // The replica moved away between the snapshots, so it moves again.
    if (!next.has_host(next.survivor)) next.leaving.push_back(next.survivor);
    // The other copies are kept until this move has ended.
    if (next.hosts().size() > 1 && !std::exchange(next.moving, true)) {
      next.previous = next.replicas;
      next.previous_factor = next.factor;
    }
    changes.push_back(put(log.copy.group, next));
  }
  changes.push_back(restored_entry(generation));
  return changes;
}

}  // namespace varve::inline v0::cluster
