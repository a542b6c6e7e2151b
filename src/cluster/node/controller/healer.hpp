// Healer: decides when the controller rebuilds the replicas of lost nodes, and when it rebalances.
#pragma once

#include <cstdint>
#include <set>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "cluster/planning/outages.hpp"
#include "cluster/planning/planner.hpp"

namespace varve::inline v0::cluster {

// Every node watches the others, so a new controller does not begin to wait again. For the strand.
class Healer {
 public:
  Healer(NodeCore& core, const Gossip& gossip) : core_(core), gossip_(gossip) {}

  void tick(bool is_controller);

  // Whether the controller should call plan() once no write is under way.
  bool is_due() const;
  Plan plan(Observations seen);
  // The last plan, with so many moves, has been committed.
  void count(std::uint32_t moves);

 private:
  void observe();
  void report_nodes();
  void report_obstacles(bool paused, const HealingPlan& healing);
  void log(LogLevel level, std::string_view event, NodeId node) const;

  NodeCore& core_;
  const Gossip& gossip_;
  Outages outages_{core_.options.heal_after, core_.options.heal_nodes_max};
  MetadataPtr observed_;
  std::set<NodeId> hosts_;  // the nodes with replicas in `observed_`
  NodeIds down_;            // of those
  NodeIds lost_;
  NodeIds usable_;
  Clock::time_point usable_since_{};
  Clock::time_point plan_at_{};
  AutoMove planned_ = AutoMove::none;

  // What has been logged.
  std::set<NodeId> announced_;
  bool paused_ = false;
  bool blocked_ = false;
  Clock::time_point unblocked_at_ = Clock::now();  // when nothing was last blocked
};

}  // namespace varve::inline v0::cluster
