// HealthWatch: decides this node's health, and asks the other nodes for theirs.
#pragma once

#include <optional>
#include <set>

#include "cluster/node/clock_watch.hpp"
#include "cluster/node/gossip.hpp"
#include "cluster/node/sync_probe.hpp"
#include "cluster/node/views.hpp"

namespace varve::inline v0::cluster {

class HealthWatch {
 public:
  HealthWatch(NodeCore& core, Gossip& gossip, Views& views, const ClockWatch& clock)
      : core_(core), gossip_(gossip), views_(views), clock_(clock) {}

  void tick();

 private:
  // A finding counts only once it has lasted, because the nodes measure at different moments.
  struct Suspicion {
    Millis age{0};
    bool lasts(bool holds, Millis tick, Millis least) {
      age = holds ? age + tick : Millis(0);
      return age >= least;
    }
  };

  void ask_others();
  NodeCondition assess();
  NodeCondition assess_disk();
  NodeCondition assess_contact();
  NodeCondition assess_service();
  bool is_in_sync() const;

  NodeCore& core_;
  Gossip& gossip_;
  Views& views_;
  const ClockWatch& clock_;
  SyncProbe probe_{core_};
  std::set<NodeId> asking_;
  Clock::time_point asked_{};
  Suspicion slow_;
  Suspicion alone_;
  Suspicion offline_;
  bool is_slow_ = false;
  // Until the next outage: a new topic or a burst must not make every node unready.
  bool has_caught_up_ = false;
  Clock::time_point absent_at_ = Clock::now();
  Clock::time_point outdated_until_{};
  Health logged_ = Health::up;
};

}  // namespace varve::inline v0::cluster
