// FileWatch: fails an open log whose files were deleted or replaced by another program.
//
// It has no timer. Appends and flushes run the check, at most twice a second, so an idle log costs
// nothing and no append is acknowledged later than that after a deletion.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The appender's mutex must be held for all members except check_sealed().
class FileWatch {
 public:
  explicit FileWatch(LogCore& core) noexcept : core_(core) {}

  // Starts watching. `lock` must live until the log is closed.
  void start(StorageLock& lock) noexcept;

  // Small appends report the time that they read anyway, and call check() only if it has moved.
  void note_time(std::int64_t now_ms) noexcept { time_ms_ = now_ms; }
  bool time_moved() const noexcept { return time_ms_ != checked_ms_; }

  // Makes the next check() run regardless of the time.
  void expire() noexcept {
    next_check_ = {};
    checked_ms_ = no_time;
  }

  // Checks the lock, the manifest and the `active` segment (null: none), unless that was done
  // recently. At first, and after a pause or expire(), also checks the sealed segments. Returns
  // Errc::failed after failing the log, or Errc::no_space if storing into the active segment is not
  // safe at present.
  Result<void> check(const SegmentFile* active);

  // Returns true once after a check() that left work for check_sealed().
  bool take_sealed_request() noexcept { return std::exchange(sealed_requested_, false); }

  // Checks that the sealed segments exist. Lists the directory, so it is left to the background.
  Result<void> check_sealed();

 private:
  using Steady = std::chrono::steady_clock;

  Result<void> find_deleted(const SegmentFile* active) const;
  Result<void> find_deleted_sealed() const;
  Result<void> fail_on(const Result<void>& found);

  LogCore& core_;
  StorageLock* lock_ = nullptr;
  std::int64_t time_ms_ = 0;
  std::int64_t checked_ms_ = 0;
  Steady::time_point next_check_{};
  bool incomplete_ = false;  // the last check lacked memory, space or descriptors
  bool sealed_requested_ = false;
  std::atomic<bool> sealed_due_{false};
  std::atomic<Steady::time_point> next_sealed_check_{};
};

}  // namespace varve::inline v0::detail
