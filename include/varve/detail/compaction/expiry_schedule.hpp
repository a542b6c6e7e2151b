// ExpirySchedule: when a log that gets no appends needs a pass to remove what has expired.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "varve/detail/policy/retention.hpp"

namespace varve::inline v0::detail {

// `retention` is Compaction::delete_retention. Times are from the log's clock.
class ExpirySchedule {
  using Millis = std::chrono::milliseconds;

 public:
  // `stored_ms` is pass_ms() of an earlier writer.
  explicit ExpirySchedule(std::int64_t stored_ms = no_time) noexcept : stored_ms_(stored_ms) {}

  // After a pass over all that earlier ones have seen. `expiry_ms` is the earliest of what it kept.
  // Each pass reads the whole log, so expiries that follow closely share one.
  void note_pass(std::optional<std::int64_t> expiry_ms, Millis retention, std::int64_t now_ms,
                 Millis took) {
    retention_ = retention;
    since_ms_ = now_ms;
    delay_.reset();
    if (expiry_ms) delay_ = std::max({age_at(*expiry_ms, now_ms), retention / 4, 10 * took});
  }

  // When that pass is due, or no_time.
  std::int64_t pass_ms() const noexcept {
    if (!delay_) return no_time;
    const std::int64_t since_ms = std::max<std::int64_t>(since_ms_, 0);
    return since_ms + std::min<std::int64_t>(delay_->count(), Millis::max().count() - since_ms);
  }

  // The time until a pass is due, or nullopt if nothing expires. Other settings may let more expire,
  // so one pass has to look after the log is opened, and after `retention` has changed.
  std::optional<Millis> wait(Millis retention, std::int64_t now_ms) {
    constexpr Millis first_delay_max = std::chrono::minutes(10);
    if (retention_ != retention) {
      retention_ = retention;
      since_ms_ = now_ms;
      delay_ = std::min(retention, first_delay_max);
      if (stored_ms_ != no_time) delay_ = std::min(*delay_, age_at(stored_ms_, now_ms));
    }
    if (!delay_) return std::nullopt;
    since_ms_ = std::min(since_ms_, now_ms);  // the clock may have been set back
    return *delay_ - std::min(*delay_, age_at(now_ms, since_ms_));
  }

 private:
  std::int64_t stored_ms_;
  std::optional<Millis> retention_{};
  std::int64_t since_ms_ = 0;
  std::optional<Millis> delay_{};
};

}  // namespace varve::inline v0::detail
