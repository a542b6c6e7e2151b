// SyncProbe: writes and syncs a small file once a second, so that an idle node knows its disk too.
#pragma once

#include <deque>
#include <optional>

#include "cluster/node/node_core.hpp"
#include "cluster/planning/disk_verdict.hpp"

namespace varve::inline v0::cluster {

inline constexpr const char* probe_folder = "_probe";

class SyncProbe {
 public:
  explicit SyncProbe(NodeCore& core) : core_(core) {}

  void tick();
  DiskReading reading() const;
  // Set while the last two probes have failed.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  void finish(const Result<void>& result, Micros took);

  NodeCore& core_;
  std::deque<Micros> samples_;
  std::optional<Micros> waiting_;  // counted in ticks, which leaves out a pause of the process
  Micros waited_{0};               // for the last probe
  Clock::time_point due_{};
  bool last_has_failed_ = false;
  std::optional<Error> failure_;
};

}  // namespace varve::inline v0::cluster
