// HealthWatch: decides this node's health, and exchanges it and the findings with the other nodes.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/gossip/views.hpp"
#include "cluster/node/health/clock_watch.hpp"
#include "cluster/node/health/disk_watch.hpp"
#include "cluster/node/replicas/replicas.hpp"

namespace varve::inline v0::cluster {

class HealthWatch {
 public:
  HealthWatch(NodeCore& core, Gossip& gossip, Views& views, const ClockWatch& clock,
              const DiskWatch& disk, const Replicas& replicas)
      : core_(core),
        gossip_(gossip),
        views_(views),
        clock_(clock),
        disk_(disk),
        replicas_(replicas) {}

  void tick();
  // Calls `done` with the findings of this node's parts, as they are sent to the others.
  void collect_findings(Done<stream::Findings> done);

 private:
  // A finding counts only once it has lasted, because the nodes measure at different moments.
  struct Suspicion {
    Millis age{0};
    bool lasts(bool holds, Millis tick, Millis least) {
      age = holds ? age + tick : Millis(0);
      return age >= least;
    }
  };

  stream::Findings control_findings() const;
  void renew_findings();
  void ask(NodeId id, const std::string& address);
  void ask_for_space();
  NodeCondition assess();
  NodeCondition assess_disk();
  NodeCondition assess_contact();
  NodeCondition assess_service();
  bool is_in_sync();

  NodeCore& core_;
  Gossip& gossip_;
  Views& views_;
  const ClockWatch& clock_;
  const DiskWatch& disk_;
  const Replicas& replicas_;
  stream::FindingSlot control_findings_{core_.broker.findings};
  stream::Findings findings_;  // of all parts, as last collected
  bool is_collecting_ = false;
  std::set<NodeId> asking_;
  Clock::time_point asked_{};
  std::map<NodeId, stream::DiskSpace> spaces_;  // as the other nodes have last told
  Clock::time_point spaces_asked_{};
  Suspicion slow_;
  Suspicion alone_;
  Suspicion offline_;
  bool is_slow_ = false;
  // Until the next outage: a new topic or a burst must not make every node unready.
  bool has_caught_up_ = false;
  // When it last came closer to that, and the fewest groups without a leader so far.
  Clock::time_point advanced_at_ = Clock::now();
  std::size_t leaderless_ = SIZE_MAX;
  Clock::time_point outdated_until_{};
  Health logged_ = Health::up;
};

}  // namespace varve::inline v0::cluster
