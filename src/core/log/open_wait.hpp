// OpenWait: how Log::open spends Options::open_timeout.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include "varve/detail/base/deadline.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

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
  void pause(Clock::duration least, Clock::time_point since);

  const bool awaits_creation_;
  const Deadline deadline_;
  const std::function<void()> meanwhile_;
  Clock::time_point called_ = Clock::now();  // `meanwhile`
};

}  // namespace varve::inline v0::detail
