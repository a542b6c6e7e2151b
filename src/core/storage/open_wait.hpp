// OpenWait: how Log::open spends Options::open_timeout.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "varve/detail/base/deadline.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// How long a writer sleeps that has others ahead of it: half of the time that they will take at the
// queue's recent pace. So it looks about as often as the logarithm of their number.
class QueuePace {
 public:
  using Clock = std::chrono::steady_clock;

  Clock::duration pause_for(std::uint64_t ahead, Clock::time_point now) noexcept;

 private:
  std::uint64_t ahead_ = 0;  // 0: this is the first look
  Clock::time_point looked_{};
  Clock::time_point moved_{};  // the last look that found fewer ahead
  Clock::duration turn_{};
};

// It polls, because no wait for a file lock has a timeout. One thread at a time.
class OpenWait {
 public:
  using Locate = std::function<Result<std::shared_ptr<StorageBackend>>()>;

  // See open_log_calling() for `meanwhile`, which may be empty.
  explicit OpenWait(const Options& options, std::function<void()> meanwhile = {});

  // For a read-only log: returns once the storage has a manifest, or the time is over. `locate` opens
  // it anew each time, because the directory may be missing, or be replaced by one with the log.
  void await_creation(const Locate& locate);

  // For a writer: takes the lock after the writers that came earlier.
  Result<std::unique_ptr<StorageLock>> lock(StorageBackend& storage);

 private:
  using Clock = std::chrono::steady_clock;

  bool is_over() const { return deadline_ && Clock::now() >= *deadline_; }
  void pause(Clock::duration length);

  const bool awaits_creation_;
  const Deadline deadline_;
  const std::function<void()> meanwhile_;
  Clock::time_point called_ = Clock::now();  // `meanwhile`
};

}  // namespace varve::inline v0::detail
