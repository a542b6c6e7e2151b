// Examiner: decides whether a node can be stopped. Gossip is seconds old, so each node tests its
// disk and its links for that.
#pragma once

#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/health/disk_watch.hpp"
#include "cluster/node/health/health_watch.hpp"

namespace varve::inline v0::cluster {

// For the strand.
class Examiner {
 public:
  Examiner(NodeCore& core, const Gossip& gossip, DiskWatch& disk, HealthWatch& health)
      : core_(core), gossip_(gossip), disk_(disk), health_(health) {}

  void check_stop(NodeId node, const Done<Response<StopExplanation>>& done);
  void reserve_stop(NodeId node, const Done<Response<StopExplanation>>& done);
  // Of this node. There is no reply while its disk hangs.
  void examine(const Done<NodeReport>& done);

 private:
  void test_links(const Done<NodeIds>& done);
  NodeCondition condition_after(const Result<void>& written) const;

  NodeCore& core_;
  const Gossip& gossip_;
  DiskWatch& disk_;
  HealthWatch& health_;
  // This node counts for no other's stop while it is being checked for its own, or may stop.
  int reserving_ = 0;
  Clock::time_point reserved_until_{};
};

}  // namespace varve::inline v0::cluster
