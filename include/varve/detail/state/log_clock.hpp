// LogClock: the time by which a log deletes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/clock_steps.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/jump_guard.hpp"
#include "varve/detail/policy/retention.hpp"

namespace varve::inline v0::detail {

struct LogTime {
  std::int64_t now_ms = 0;     // for stamps
  std::int64_t expiry_ms = 0;  // for ages that delete; at most now_ms

  // A delay can end at any moment, so a timer that was computed from expiry_ms is not enough.
  void poll_while_delayed(Deadline& next) const {
    constexpr std::chrono::seconds interval{5};
    if (age_at(now_ms, expiry_ms) > interval) be_called_in(next, interval);
  }
};

// Thread-safe.
class LogClock {
 public:
  // Null: the system's clock, behind a JumpGuard.
  explicit LogClock(Environment* environment) : environment_(environment) {}

  LogTime read() {
    if (environment_ != nullptr) {
      const std::int64_t expiry_ms = environment_->expiry_horizon().time_since_epoch().count();
      const std::int64_t now = now_ms(environment_, Precision::exact);
      return {now, std::min(now, expiry_ms)};
    }
    const std::lock_guard lock(mutex_);
    const ClockReading now = read_system_clock();
    return {now.wall_ms(), guard_.observe(now)};
  }

  std::optional<Boot> boot() const {
    return environment_ != nullptr ? environment_->boot() : system_boot();
  }

  // See ClockSteps::observe.
  bool update(ClockSteps& steps, OffsetRange records) const {
    // In this order, a step is never dated before it happened.
    const std::optional<Boot> current = boot();
    return steps.observe(current, current ? now_ms(environment_, Precision::exact) : 0, records);
  }

  std::chrono::milliseconds take_jump() {
    const std::lock_guard lock(mutex_);
    return guard_.take_jump();
  }

 private:
  Environment* const environment_;
  std::mutex mutex_;
  JumpGuard guard_;
};

}  // namespace varve::inline v0::detail
