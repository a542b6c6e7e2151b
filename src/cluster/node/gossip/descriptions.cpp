// The cluster as operators see it.

#include "cluster/node/gossip/views.hpp"
#include "cluster/planning/stop_check.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::cluster {
namespace {

PartitionDescription describe_group(const NodeCore& core, const Gossip& gossip,
                                    const GroupId& group, const Assignment& assignment) {
  const TopicPartition name = core.metadata->name_of(group);
  const Gossip::Hint* const hint = gossip.hint(group);
  const Gossip::Hint* const leader = gossip.leader(group);
  PartitionDescription described{
      name.topic,
      name.partition,
      leader != nullptr ? leader->node : -1,
      hint != nullptr ? static_cast<std::int32_t>(hint->report.epoch) : 0,
      assignment.factor,
      core.write_quorum(group),
      assignment.moving};
  const NodeIds in_sync = in_sync_nodes(gossip, group, assignment);
  for (const NodeId node : assignment.hosts()) {
    const bool removing = contains(assignment.leaving, node);
    const bool adding = assignment.moving && !removing && !contains(assignment.previous, node);
    ReplicaDescription& replica = described.replicas.emplace_back(ReplicaDescription{
        node, assignment.votes(node), contains(in_sync, node), adding, removing});
    if (leader == nullptr) continue;
    for (const ReplicaLag& lag : leader->report.lags)
      if (lag.node == node) replica.lag_records = lag.records;
  }
  return described;
}

}  // namespace

NodeIds in_sync_nodes(const Gossip& gossip, const GroupId& group, const Assignment& assignment) {
  const Gossip::Hint* const hint = gossip.hint(group);
  if (hint == nullptr) return {};

  NodeIds nodes = assignment.hosts();
  std::erase_if(nodes, [&](NodeId node) {
    return !contains(hint->report.in_sync, node) || !gossip.is_alive(node);
  });
  return nodes;
}

// The cluster's own logs may use a full disk's reserve.
bool lacks_quorum(const NodeCore& core, const Gossip& gossip, const GroupId& group,
                  const NodeIds& in_sync) {
  const Assignment& assignment = *core.metadata->assignment(group);
  const auto stores = [&](NodeId node) {
    return contains(in_sync, node) && (group.is_internal() || !gossip.is_full(node));
  };
  if (gossip.leader(group) == nullptr) return false;
  const std::uint32_t quorum = core.write_quorum(group);
  if (assignment.replicas.size() >= quorum && std::ranges::all_of(assignment.replicas, stores))
    return false;
  // A move needs either its old or its new members.
  if (assignment.moving) return std::ranges::count_if(in_sync, stores) < quorum;
  return !has_quorums(describe_group(core, gossip, group, assignment),
                      [&](const ReplicaDescription& one) { return stores(one.node); });
}

ClusterDescription describe_cluster(const NodeCore& core, const Gossip& gossip) {
  ClusterDescription all{stream::to_text(core.identity.cluster)};
  std::map<NodeId, NodeDescription> nodes;
  core.metadata->for_each_group([&](const GroupId& group, const Assignment& assignment) {
    const Gossip::Hint* const leader = gossip.leader(group);
    all.moving += assignment.moving ? 1 : 0;
    if (leader != nullptr && group.is_internal())
      (group == metadata_group ? all.controller : all.coordinator) = leader->node;
    if (leader == nullptr || in_sync_nodes(gossip, group, assignment).size() < assignment.factor)
      ++all.under_replicated;
    if (group == metadata_group) {
      for (const NodeId node : assignment.replicas) nodes[node].votes = true;
      return;
    }
    ++all.partitions;
    ++(leader != nullptr ? nodes[leader->node].leaders : all.leaderless);

    for (const NodeId node : assignment.hosts()) ++nodes[node].replicas;
  });
  for (const auto& [id, node] : core.metadata->nodes()) {
    all.nodes.push_back({id, node.address, node.rack, gossip.endpoints(id),
                         std::string(stream::to_text(node.state)), gossip.is_alive(id),
                         gossip.is_full(id), nodes[id].votes, nodes[id].replicas,
                         nodes[id].leaders});
  }
  return all;
}

Result<std::vector<PartitionDescription>> describe_partitions(const NodeCore& core,
                                                              const Gossip& gossip,
                                                              std::string_view topic) {
  const Metadata& metadata = *core.metadata;
  std::vector<PartitionDescription> all;
  const auto add = [&](const GroupId& group) {
    all.push_back(describe_group(core, gossip, group, *metadata.assignment(group)));
  };
  for (const GroupId& group : {coordinator_group, metadata_group})
    if (topic.empty() || topic == metadata.name_of(group).topic) add(group);
  for (const TopicRecord* record : metadata.topics()) {
    if (!topic.empty() && topic != record->name) continue;
    for (std::int32_t i = 0; i < record->partitions; ++i) add({record->id, i});
  }
  if (all.empty()) return stream::unknown_topic(topic).error();
  return all;
}

std::vector<stream::Reassignment> list_reassignments(const Metadata& metadata) {
  std::vector<stream::Reassignment> all;
  for (const TopicRecord* topic : metadata.topics()) {
    for (std::int32_t i = 0; i < topic->partitions; ++i) {
      const Assignment& assignment = *metadata.assignment({topic->id, i});
      if (!assignment.moving) continue;
      NodeIds adding = assignment.replicas;
      std::erase_if(adding, [&](NodeId node) { return contains(assignment.previous, node); });
      all.push_back({{topic->name, i}, assignment.hosts(), std::move(adding), assignment.leaving});
    }
  }
  return all;
}

stream::MetadataQuorum describe_metadata_quorum(const NodeCore& core, const Replication& state) {
  const std::uint64_t end = state.high_watermark.value;
  const std::int64_t now_ms = core.broker.now_ms();
  stream::MetadataQuorum quorum{core.self(), static_cast<std::int32_t>(state.epoch.value),
                                static_cast<std::int64_t>(end)};
  for (const Replication::Member& member : state.members) {
    const NodeRecord* const node = core.metadata->node_at(member.address);
    if (node == nullptr) continue;
    stream::MetadataQuorum::Replica replica{
        .node = node->id, .votes = member.votes, .directory = node->directory};
    if (member.lag_records) {
      const std::uint64_t lag = member.leads ? 0 : std::min(end, *member.lag_records);
      replica.end_offset = static_cast<std::int64_t>(end - lag);
    }
    if (member.last_contact) replica.contact_ms = now_ms - member.last_contact->count();
    quorum.replicas.push_back(replica);
  }
  return quorum;
}

}  // namespace varve::inline v0::cluster
