// DiskProber: tests a single broker's disk with writes, and reports the result as its findings.
#pragma once

#include <mutex>
#include <optional>
#include <vector>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// It does nothing before the first call, so a broker that nobody can ask pays nothing. The nodes of
// a cluster have a DiskWatch instead. Any thread; destroy it after the executor has stopped.
class VARVE_EXPORT DiskProber {
 public:
  // A probe that takes this long is the finding disk-hung.
  static constexpr Millis patience{7000};
  static Finding hung_finding();

  explicit DiskProber(Context& context) : context_(context) {}

  // From now on it probes every few seconds.
  void watch();
  // Calls `done` with the findings after a probe that begins after this call.
  // That may take for ever, unless the disk is already known to hang. `done` may be empty.
  void probe(Done<Findings> done);

 private:
  bool is_hung() const { return began_ && Clock::now() - *began_ >= patience; }
  void schedule();
  void run();
  void report(Findings& all);

  Context& context_;
  std::mutex mutex_;
  bool is_watching_ = false;
  std::optional<Executor::Timer> timer_;
  std::optional<Clock::time_point> began_;  // the running probe
  std::vector<Done<Findings>> waiters_;     // for the next one
  std::optional<Error> failure_;            // of the last one
  FindingSource findings_{context_.findings, [this](Findings& all) { report(all); }};
};

}  // namespace varve::inline v0::stream
