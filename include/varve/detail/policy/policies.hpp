// Policies: the settings that can change while a log is open.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// Thread-safe. No other lock is taken while its own is held.
class Policies {
 public:
  explicit Policies(const Options& options)
      : segment_age_(options.segment_age), retention_(options.retention) {
    set_compaction(options.compaction);
  }

  Retention retention() const {
    const std::lock_guard lock(mutex_);
    return retention_;
  }

  // Null if background compaction is off.
  std::shared_ptr<const Compaction> compaction() const {
    const std::lock_guard lock(mutex_);
    return compaction_;
  }

  // The settings for Log::compact, which also works when background compaction is off.
  Compaction compaction_or_defaults() const {
    const auto current = compaction();
    return current ? *current : Compaction{};
  }

  // These two take no lock, so that appends can call them.
  bool compacts() const noexcept { return compacts_.load(std::memory_order_relaxed); }
  std::chrono::milliseconds roll_age() const noexcept { return roll_age_.load(); }

  void set_retention(const Retention& retention) {
    const std::lock_guard lock(mutex_);
    retention_ = retention;
    update_derived();
  }

  void set_compaction(std::optional<Compaction> compaction) {
    std::shared_ptr<const Compaction> other;  // the old hooks are destroyed outside the lock
    if (compaction) other = new_shared<const Compaction>(*std::move(compaction));
    const std::lock_guard lock(mutex_);
    compaction_.swap(other);
    update_derived();
  }

 private:
  void update_derived() noexcept {
    const auto max_lag = compaction_ ? compaction_->max_lag : std::chrono::milliseconds(0);
    roll_age_.store(detail::roll_age(segment_age_, retention_, max_lag));
    compacts_.store(compaction_ != nullptr);
  }

  const std::chrono::milliseconds segment_age_;
  mutable std::mutex mutex_;
  Retention retention_;
  std::shared_ptr<const Compaction> compaction_;
  std::atomic<bool> compacts_{false};
  std::atomic<std::chrono::milliseconds> roll_age_{};
};

}  // namespace varve::inline v0::detail
