// DiskWatch: tests this node's disk once a second, so that an idle node knows it too: how long a sync
// takes, whether it fails, and whether there is space. It also lists the kept copies of replicas.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "cluster/planning/disk_verdict.hpp"

namespace varve::inline v0::cluster {

class DiskWatch {
 public:
  // `on_change` is called after NodeCore::disk_full or kept_copies has changed. Construct it before any log is
  // opened: it adds itself to the broker's logger, because only there does a follower report a lack
  // of space.
  DiskWatch(NodeCore& core, stream::Task on_change);

  // Also tells the DiskBudget which nodes are full.
  void tick(const Gossip& gossip);
  // Calls `done` with the outcome of a write and a read that begin after this call, unless the disk hangs.
  void test_now(Done<Result<void>> done);

  DiskReading reading() const;
  // Set while the last two tests have failed.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  struct Test;
  struct Shortages;

  void begin_test();
  Result<void> check_space(bool suspect) const;
  void note_sync(const Test& test);
  void note_space();
  void list_kept_copies();

  NodeCore& core_;
  const stream::Task on_change_;
  const std::shared_ptr<Shortages> shortages_;  // the logger may outlive this object
  std::vector<Done<Result<void>>> waiters_;     // for the next test
  Clock::time_point due_{};
  bool is_listing_ = false;

  std::deque<Micros> samples_;
  std::optional<Micros> waiting_;  // counted in ticks, which leaves out a pause of the process
  Micros waited_{0};               // for the last test
  bool last_has_failed_ = false;
  std::optional<Error> failure_;

  std::uint64_t errors_ = 0;
  bool out_of_space_ = false;
};

}  // namespace varve::inline v0::cluster
