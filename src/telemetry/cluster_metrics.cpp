#include "telemetry/cluster_metrics.hpp"

#include <algorithm>
#include <string>

#include "stream/admin/cluster_health.hpp"

namespace varve::inline v0::telemetry {
namespace {

// Leaders report their followers, so each replica is counted by one node.
std::int64_t greatest_follower_lag(const stream::Service& service, std::int32_t self) {
  std::int64_t greatest = 0;
  for (const stream::TopicPtr& topic : service.catalog().topics()) {
    for (const stream::ReplicaLag& lag : service.catalog().replica_lag(*topic)) {
      const auto index = static_cast<std::size_t>(lag.partition);
      if (index < topic->partitions.size() && topic->partitions[index].leader == self)
        greatest = std::max(greatest, lag.records);
    }
  }
  return greatest;
}

}  // namespace

void write_cluster_metrics(const stream::Service& service, detail::PrometheusText& text) {
  const stream::ClusterViewPtr view = service.catalog().cluster();
  if (!view) return;
  const auto flag = [&](const char* name, const char* help, bool value) {
    text.single(name, help, value ? 1 : 0);
  };
  const auto is_self = [&](std::int32_t node) { return node >= 0 && node == view->self; };
  flag("cluster_ready", "1 if this node has joined and has the metadata.", view->ready);
  flag("cluster_has_controller", "1 if this node knows a controller.", view->controller >= 0);
  flag("cluster_has_coordinator", "1 if this node knows a coordinator.", view->coordinator >= 0);
  flag("cluster_is_controller", "1 if this node is the controller.", is_self(view->controller));
  flag("cluster_is_coordinator", "1 if this node is the coordinator.", is_self(view->coordinator));

  const stream::NodeCondition condition = view->own_condition();
  text.head("cluster_node_health", "1 for the state of this node.", "gauge");
  for (const std::string_view state : stream::health_names)
    text.sample("cluster_node_health", "", "state=\"" + std::string(state) + '"',
                state == stream::to_text(condition.health) ? 1 : 0);
  text.single("cluster_node_sync_seconds", "How long a sync takes on this node.",
              static_cast<double>(std::max<std::int64_t>(condition.sync_us, 0)) / 1e6);
  text.single("cluster_node_clock_skew_seconds",
              "How far this node's clock is ahead of the cluster's.",
              static_cast<double>(condition.clock_skew_ms) / 1e3);
  text.single("cluster_elections_total", "Elections that this node has won.", view->elections);

  std::uint64_t down = 0;
  std::uint64_t draining = 0;
  std::uint64_t kept = 0;
  for (const stream::NodeInfo& node : view->nodes) {
    if (!node.alive && node.state != stream::NodeState::decommissioned) ++down;
    if (node.state == stream::NodeState::draining) ++draining;
    kept += node.kept_copies;
  }
  text.single("cluster_nodes", "Nodes of the cluster.", view->nodes.size());
  text.single("cluster_nodes_down", "Nodes that do not respond and are not decommissioned.", down);
  text.single("cluster_nodes_draining", "Nodes whose replicas are moving away.", draining);
  text.single("cluster_kept_copies", "Replicas set aside that may hold lost records.", kept);
  text.single("cluster_protocol_level", "The protocol level in use.", view->protocol_level);

  stream::ClusterHealth health = stream::summarize_cluster(service);
  text.single("cluster_partitions_under_replicated", "Partitions with too few replicas in sync.",
              health.under_replicated);
  text.single("cluster_partitions_leaderless", "Partitions without a leader.", health.leaderless);
  text.single("cluster_partitions_moving", "Partitions whose replicas are moving.", health.moving);
  const stream::NodeLoad own = health.nodes[view->self];
  text.single("cluster_node_replicas", "Replicas on this node.", own.replicas);
  text.single("cluster_node_leaders", "Partitions that this node leads.", own.leaders);
  text.single("cluster_node_replicas_out_of_sync", "Replicas on this node that are not in sync.",
              own.out_of_sync);
  text.single("cluster_follower_lag_records", "The greatest lag of a follower of this node.",
              greatest_follower_lag(service, view->self));
}

}  // namespace varve::inline v0::telemetry
