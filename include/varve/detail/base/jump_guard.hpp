// JumpGuard: keeps a jump of the wall clock from expiring anything for an hour.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <utility>

#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::detail {

// Each setting of the clock runs on for `hold_ms` after it was replaced, and the earliest counts.
// Not thread-safe.
class JumpGuard {
 public:
  static constexpr std::int64_t step_ms_max = 5'000;  // a larger step is a jump
  static constexpr std::int64_t hold_ms = 3'600'000;

  // Returns the time up to which things may expire.
  std::int64_t observe(const ClockReading& now) noexcept {
    while (earliest_ && now.uptime_ms >= earliest_->until_ms) earliest_ = std::exchange(later_, {});
    const std::int64_t before = std::exchange(boot_ms_, now.boot_ms).value_or(now.boot_ms);
    if (std::abs(now.boot_ms - before) > step_ms_max) {
      jump_ms_ = now.boot_ms - before;
      if (jump_ms_ > 0) hold({before, now.uptime_ms + hold_ms});
    }
    return now.uptime_ms + (earliest_ ? std::min(earliest_->boot_ms, now.boot_ms) : now.boot_ms);
  }

  // The last jump since the previous call, or zero. It is negative if the clock went back.
  std::chrono::milliseconds take_jump() noexcept {
    return std::chrono::milliseconds(std::exchange(jump_ms_, 0));
  }

 private:
  struct Setting {
    std::int64_t boot_ms = 0;
    std::int64_t until_ms = 0;  // an uptime
  };

  void hold(Setting replaced) noexcept {
    if (!earliest_ || replaced.boot_ms <= earliest_->boot_ms) {
      earliest_ = replaced;
      later_.reset();
    } else {
      if (later_) replaced.boot_ms = std::min(replaced.boot_ms, later_->boot_ms);
      later_ = replaced;
    }
  }

  std::optional<std::int64_t> boot_ms_{};
  std::optional<Setting> earliest_{};
  std::optional<Setting> later_{};  // stands for all others, which can hold one of them longer
  std::int64_t jump_ms_ = 0;
};

}  // namespace varve::inline v0::detail
