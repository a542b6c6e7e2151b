// Plans that found the cluster and change its nodes.
#include "cluster/planning/planner.hpp"

#include <set>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::cluster {
namespace {

// Of the metadata and of the coordinator.
std::size_t internal_voters(std::size_t nodes) {
  return nodes >= 5 ? 5 : std::min<std::size_t>(nodes, 3);
}

Status unknown_node(NodeId node) {
  return {stream::Errc::broker_id_not_registered, fmt::format("there is no node {}", node)};
}

}  // namespace

std::string to_text(const NodeIds& nodes) {
  std::string list;
  for (const NodeId node : nodes) list += (list.empty() ? "" : ",") + std::to_string(node);
  return list;
}

std::vector<Founder> metadata_founders(const std::vector<NodeRecord>& nodes) {
  std::vector<Candidate> candidates;
  candidates.reserve(nodes.size());
  for (const NodeRecord& node : nodes) candidates.push_back({node.id, node.rack});
  Placement placement(candidates);
  NodeIds voters;
  while (voters.size() < internal_voters(nodes.size())) voters.push_back(*placement.extend(voters));
  std::vector<Founder> founders;
  founders.reserve(nodes.size());
  for (const NodeRecord& node : nodes)
    founders.push_back(
        {node.directory >> 1 | 1, node.address, node.directory, contains(voters, node.id)});
  return founders;
}

Planner::Planner(const Metadata& metadata, const stream::BrokerOptions& broker, Observations seen)
    : metadata_(metadata), broker_(broker), seen_(std::move(seen)), nodes_(metadata.nodes()) {}

Result<Plan> Planner::plan(const Command& command) {
  const Status status = command.visit([this](const auto& one) { return add(one); });
  if (!status.ok()) return status.error();
  if (!limits_.refusal().ok()) {
    if (seen_.on_full) seen_.on_full(limits_.refusal());
    return limits_.refusal().error();
  }
  return std::move(plan_);
}

Status Planner::add(const command::FinishUpgrade& /*command*/) {
  plan_.result = stream::protocol_level_latest;
  if (metadata_.level() == plan_.result) return {};
  if (!seen_.supported.obstacle.ok()) return seen_.supported.obstacle;
  plan_ = raise_level(plan_.result);
  return {};
}

Plan Planner::raise_level(std::uint32_t level) {
  return {{put(LevelRecord{level})}, level, {{"cluster_upgraded", {}, static_cast<int>(level)}}};
}

bool Planner::is_active(NodeId node) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && found->second.state == NodeState::active;
}

Placement& Planner::placement() {
  if (placement_) return *placement_;
  std::map<NodeId, Candidate> load;
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (group == metadata_group || assignment.replicas.empty()) return;
    for (const NodeId node : assignment.replicas) ++load[node].replicas;
    if (!group.is_internal()) ++load[assignment.replicas.front()].leaders;
  });
  std::vector<Candidate> candidates;
  for (const auto& [id, node] : nodes_) {
    if (!is_active(id)) continue;
    candidates.push_back({id, node.rack, seen_.is_usable(id), load[id].replicas, load[id].leaders});
    candidates.back().replicas_max = std::uint64_t{load[id].replicas} + limits_.available(id);
  }
  return placement_.emplace(candidates);
}

std::size_t Planner::internal_factor() const {
  std::size_t active = 0;
  for (const auto& [id, node] : nodes_) active += is_active(id) ? 1u : 0u;
  const std::size_t wanted = internal_voters(std::max<std::size_t>(active, 1));
  const Assignment* const present = metadata_.assignment(metadata_group);
  if (present == nullptr || wanted <= std::max(present->factor, 3u)) return wanted;
  // A lost node stays listed. Growing on its account would add a voter that never comes.
  std::size_t alive = 0;
  for (const auto& [id, node] : nodes_) alive += is_active(id) && seen_.is_alive(id) ? 1u : 0u;
  return alive >= wanted ? wanted : 3;
}

Plan Planner::found(const std::vector<NodeRecord>& nodes) {
  const std::vector<Founder> founders = metadata_founders(nodes);
  Assignment own;
  ClusterRecord cluster;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    nodes_[nodes[i].id] = nodes[i];
    plan_.changes.push_back(put(nodes[i]));
    plan_.events.push_back({"node_joined", {}, nodes[i].id, nodes[i].address});
    cluster.next_node = std::max(cluster.next_node, nodes[i].id + 1);
    if (founders[i].votes) own.replicas.push_back(nodes[i].id);
  }
  own.factor = static_cast<std::uint32_t>(own.replicas.size());
  set_quorums(metadata_group, own);

  Assignment coordinator;
  while (coordinator.replicas.size() < internal_factor())
    coordinator.replicas.push_back(*placement().extend(coordinator.replicas));
  coordinator.factor = static_cast<std::uint32_t>(coordinator.replicas.size());
  set_quorums(coordinator_group, coordinator);
  set_founders(coordinator);

  plan_.changes.push_back(put(cluster));
  plan_.changes.push_back(put(metadata_group, own));
  plan_.changes.push_back(put(coordinator_group, coordinator));
  return std::move(plan_);
}

Plan Planner::maintain(std::size_t moves_max) {
  std::size_t growths_left = free_moves(AutoMove::healing, moves_max);
  std::set<NodeId> hosts;
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    hosts.insert(assignment.replicas.begin(), assignment.replicas.end());
    hosts.insert(assignment.leaving.begin(), assignment.leaving.end());
    constexpr std::size_t changes_max = 5000;  // the next plan continues
    if (plan_.changes.size() < changes_max) repair(group, assignment, growths_left);
  });
  for (auto& [id, node] : nodes_) {
    if (node.state != NodeState::draining || hosts.contains(id)) continue;
    node.state = NodeState::decommissioned;
    plan_.changes.push_back(put(node));
    plan_.events.push_back({"node_decommissioned", {}, id, node.address});
  }
  return std::move(plan_);
}

Status Planner::add(const command::Register& command) {
  NodeRecord node = command.node;
  const NodeRecord* const known = metadata_.node_at(node.address);
  const NodeId next = metadata_.cluster()->next_node;
  // An id from `next` on was assigned in a part of the metadata that a forced recovery has lost.
  if (node.id >= 0 && (known != nullptr ? known->id != node.id : node.id < next)) {
    return {stream::Errc::broker_id_not_registered,
            fmt::format("node {} at {} was removed from the cluster; to add it again, start it "
                        "with an empty directory",
                        node.id, node.address)};
  }
  if (node.id < 0) node.id = known != nullptr ? known->id : next;
  node.state = known != nullptr ? known->state : NodeState::active;
  plan_.result = static_cast<std::uint32_t>(node.id);
  if (known != nullptr && known->directory == node.directory && known->rack == node.rack) return {};
  plan_.changes.push_back(put(node));
  if (known == nullptr) {
    plan_.changes.push_back(put(ClusterRecord{node.id + 1, metadata_.level_min()}));
    plan_.events.push_back({"node_joined", {}, node.id, node.address});
  } else if (known->directory != node.directory) {
    // It may also be an earlier directory, whose volume was not mounted for a while. Its replicas
    // have ids of their own, but must not pass for the survivors of a recovery.
    plan_.events.push_back({"node_disk_replaced", {}, node.id, node.address});
    metadata_.for_each_group([&](const GroupId& group, const Assignment& old) {
      if (old.survivor != node.id) return;
      Assignment renewed = old;
      renewed.survivor = -1;
      plan_.changes.push_back(put(group, renewed));
    });
  }
  return {};
}

Status Planner::add(const command::Drain& command) {
  if (!nodes_.contains(command.node)) return unknown_node(command.node);
  NodeRecord& node = nodes_[command.node];
  if (is_active(node.id) == command.undo) return {};
  node.state = command.undo ? NodeState::active : NodeState::draining;
  plan_.changes.push_back(put(node));
  plan_.events.push_back(
      {command.undo ? "node_recommissioned" : "node_draining", {}, node.id, node.address});
  if (command.undo) return {};
  limits_.check_drain(node.id);
  const std::size_t left = placement().size();
  Status status;
  if (left == 0) {
    status = {stream::Errc::invalid_replication_factor,
              fmt::format("node {} is the last active node", node.id)};
  }
  metadata_.for_each_group([&](const GroupId& group, const Assignment& assignment) {
    if (!status.ok() || group.is_internal() || !contains(assignment.replicas, node.id) ||
        fitting_factor(group, assignment) <= left)
      return;
    status = {stream::Errc::invalid_replication_factor,
              fmt::format("topic '{}' has {} replicas, but only {} active nodes would remain; add "
                          "a node or lower the topic's replicas first",
                          metadata_.name_of(group).topic, assignment.factor, left)};
  });
  return status;
}

Status Planner::add(const command::RemoveNode& command) {
  const NodeRecord* const node = metadata_.node(command.node);
  if (node == nullptr) return unknown_node(command.node);
  if (node->state != NodeState::decommissioned && !seen_.is_down(node->id)) {
    return {stream::Errc::invalid_request,
            fmt::format("node {} is up, or was a moment ago; decommission it or stop it first",
                        node->id)};
  }
  nodes_.erase(node->id);
  Status status;
  metadata_.for_each_group([&](const GroupId& group, const Assignment& old) {
    if (!status.ok() || (!old.has_host(node->id) && !contains(old.previous, node->id))) return;
    if (!command.force && old.has_host(node->id) && group != metadata_group &&
        seen_.report(group) == nullptr) {
      const TopicPartition name = metadata_.name_of(group);
      status = {stream::Errc::not_enough_replicas,
                fmt::format("partition {} of '{}' has no leader and may need node {}; restart the "
                            "node or, if it is lost for good, force the removal and recover the "
                            "partitions",
                            name.partition, name.topic, node->id)};
      return;
    }
    Assignment next = old;
    for (NodeIds* list : {&next.replicas, &next.leaving, &next.previous})
      std::erase(*list, node->id);
    NodeIds target = next.replicas;
    move(group, std::move(next), std::move(target), old.factor);
  });
  plan_.changes.push_back(erase(*node));
  plan_.events = {{"node_removed", {}, node->id, node->address}};
  return status;
}

}  // namespace varve::inline v0::cluster
