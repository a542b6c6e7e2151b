// Maintenance: decides when a writer's background work is due. The background threads run it, or
// the application does through Log::tick().
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <string_view>

#include "maintenance/log_editor.hpp"
#include "varve/detail/state/features.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The caller holds no lock. `next` is lowered to when a function is due again.
class Maintenance {
 public:
  Maintenance(LogEditor& log, const Features& features)
      : log_(log), features_(features), core_(log.core), appender_(log.appender) {}

  // Prepares what appends will need next: pages, and the next segment's file.
  Result<void> prepare();

  // Whether a failure of prepare() was reported, and a retry may end it.
  bool cannot_prepare() const noexcept {
    return prepare_failed_.load() && !core_.failure.happened() && !core_.closed.load();
  }

  // Rolls, seals, trims and syncs, as far as each is due.
  Result<void> run(Deadline& next);

  // For a full log: applies retention and deferred trims on the calling thread, so that no append
  // is refused only because the background is behind. Errors are left for run() to report. With
  // Background::manual it also compacts a log that is still full. Returns whether
  // Options::drop_oldest has made room, which other threads may have used since.
  bool trim_now();

  // For an append that found the disk full. Returns whether another attempt may succeed. Retention
  // is applied only if `is_first`, so that a writer which is refused again and again stays fast.
  bool free_disk(bool is_first);

  // A writer that closes soon must leave the log as one that stays open would, and the background
  // may not get to run. So opening rolls a segment that is too old or large for the first append, and closing
  // applies retention and compacts. Errors are left for the background, now or after the next opening.
  void after_opening();
  void at_closing();  // the appender is closed, and all rolled segments are sealed

  // Logs a warning when the clock has jumped, and when the append time gets ahead of it.
  void warn_of_clock_skew();

  // For a closed log: waits until no thread of the application works on its files.
  void wait_for_others();

 private:
  using Steady = std::chrono::steady_clock;

  // A replica is never open briefly, and with Background::manual the application decides.
  bool covers_short_opens() const noexcept {
    return core_.tasks.has_threads() && !core_.replicated;
  }

  Result<void> prepare_files();
  Result<void> store_clock_step(Deadline& next);
  bool deletes_unasked() const;
  Result<void> roll_when_due(Deadline& next);
  Result<void> roll_when_old(Deadline& next);
  Result<void> sync_when_due(Deadline& next);
  void look_for_disk_space(Deadline& next);
  Result<void> report(std::string_view task, Result<void> result, std::atomic<bool>& failed);

  LogEditor& log_;
  const Features& features_;
  LogCore& core_;
  Appender& appender_;
  const std::uint64_t opened_start_ = core_.marks.start.load();
  std::mutex preparing_;
  // Each is set from the first report of a failure until the task succeeds again.
  std::atomic<bool> prepare_failed_{false};
  std::atomic<bool> run_failed_{false};
  std::atomic<bool> clock_skewed_{false};
  std::atomic<Steady::time_point> last_sync_{Steady::now()};
};

}  // namespace varve::inline v0::detail
