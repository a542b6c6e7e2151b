// LogClock: the time by which a log deletes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>

#include "varve/detail/base/clock.hpp"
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
