#include "cluster/node/controller/healer.hpp"

#include <utility>

namespace varve::inline v0::cluster {

void Healer::tick(bool is_controller) {
  observe();
  if (is_controller) return;
  announced_.clear();
  report_obstacles(false, {});
}

void Healer::observe() {
  if (std::exchange(observed_, core_.metadata) != core_.metadata) {
    hosts_.clear();
    observed_->for_each_group([this](const GroupId&, const Assignment& assignment) {
      hosts_.insert(assignment.replicas.begin(), assignment.replicas.end());
      hosts_.insert(assignment.leaving.begin(), assignment.leaving.end());
    });
  }
  // A node that keeps restarting without becoming ready counts as down too.
  down_.clear();
  NodeIds usable;
  for (const auto& [id, node] : observed_->nodes()) {
    if (core_.ready && hosts_.contains(id) && !gossip_.is_alive(id)) down_.push_back(id);
    if (node.state == NodeState::active && gossip_.may_lead(id)) usable.push_back(id);
  }
  lost_ = outages_.update(down_, Clock::now());
  if (usable != usable_) usable_since_ = Clock::now();
  usable_ = std::move(usable);
}

bool Healer::is_due() const { return core_.ready && !core_.stopping && Clock::now() >= plan_at_; }

Plan Healer::plan(Observations seen) {
  const Options& options = core_.options;
  const Clock::time_point begun = Clock::now();
  observe();
  report_nodes();
  seen.is_usable = [this](NodeId node) { return gossip_.may_lead(node); };
  seen.is_disk_full = [this](NodeId node) { return gossip_.is_full(node); };
  seen.is_slow = [this](NodeId node) {
    return gossip_.condition(node).health == Health::disk_slow;
  };
  Planner planner(*core_.metadata, core_.broker.options, std::move(seen));
  HealingPlan next;
  if (!lost_.empty()) {
    planned_ = AutoMove::healing;
    next = planner.heal(lost_, options.auto_moves_max);
  } else if (down_.empty() && options.rebalance_after > Millis(0) &&
             begun - usable_since_ >= options.rebalance_after) {
    planned_ = AutoMove::balancing;
    next.plan = planner.balance(options.auto_moves_max);
  }
  // While a cluster starts, its nodes are briefly not ready. That is worth no warning.
  const bool lasts = paused_ || begun - usable_since_ >= core_.node_timeout();
  report_obstacles(outages_.is_wide() && lasts, next);
  // With many partitions, planning takes at most a fiftieth of the strand's time.
  plan_at_ = begun + std::clamp<Clock::duration>(50 * (Clock::now() - begun), core_.tick(),
                                                 40 * core_.tick());
  return std::move(next.plan);
}

void Healer::count(std::uint32_t moves) {
  stream::Counters& counters = core_.broker.counters;
  (planned_ == AutoMove::healing ? counters.healing_moves : counters.balancing_moves) += moves;
}

void Healer::report_nodes() {
  for (const NodeId node : std::exchange(announced_, {})) {
    if (contains(down_, node)) announced_.insert(node);
    if (!hosts_.contains(node)) log(LogLevel::info, "healing_finished", node);
  }
  for (const NodeId node : lost_)
    if (announced_.insert(node).second) log(LogLevel::warn, "healing_started", node);
}

void Healer::report_obstacles(bool paused, const HealingPlan& healing) {
  const std::uint32_t blocked = healing.without_spare + healing.without_quorum;
  core_.broker.counters.healing_paused = paused ? 1 : 0;
  core_.broker.counters.healing_blocked_partitions = blocked;
  if (!std::exchange(paused_, paused) && paused) {
    const std::string_view reason =
        "more nodes are down than cluster.heal_nodes_max; start them, or remove those that are "
        "lost with `varve node remove`";
    core_.broker.log(LogLevel::warn, "healing_paused",
                     {{"nodes", to_text(down_)}, {"reason", reason}});
  }
  // A partition has no leader for a moment whenever that role moves.
  if (blocked == 0) unblocked_at_ = Clock::now();
  const bool lasts = blocked > 0 && Clock::now() - unblocked_at_ >= core_.node_timeout();
  if (std::exchange(blocked_, lasts) || !lasts) return;
  const std::string_view reason =
      healing.without_spare > 0
          ? "no other node is up and can take their replicas; add a node, free disk space, or "
            "raise topics.node_partitions_max"
          : "they have no leader, or another replica is down or full; see `varve partition list`";
  core_.broker.log(LogLevel::warn, "healing_blocked",
                   {{"partitions", std::int64_t{blocked}}, {"reason", reason}});
}

void Healer::log(LogLevel level, std::string_view event, NodeId node) const {
  if (const NodeRecord* record = core_.metadata->node(node))
    core_.broker.log(level, event, {{"node", std::int64_t{node}}, {"address", record->address}});
}

}  // namespace varve::inline v0::cluster
