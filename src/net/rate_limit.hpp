// RateLimit: a token bucket that holds one second's worth.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace varve::inline v0::net {

using SteadyClock = std::chrono::steady_clock;

class RateLimit {
 public:
  explicit RateLimit(std::uint64_t per_second) noexcept : per_second_(per_second) {}  // 0: none

  void spend(std::uint64_t amount, SteadyClock::time_point now) noexcept {
    if (per_second_ == 0) return;
    const std::chrono::duration<double> cost(static_cast<double>(amount) /
                                             static_cast<double>(per_second_));
    paid_until_ = std::max(paid_until_, now - std::chrono::seconds(1)) +
                  std::chrono::duration_cast<SteadyClock::duration>(cost);
  }

  // Spends 1, unless more has been spent than the rate allows.
  bool try_spend(SteadyClock::time_point now) noexcept {
    if (paid_until_ > now) return false;
    spend(1, now);
    return true;
  }

  // The time until which more has been spent than the rate allows.
  SteadyClock::time_point paid_until() const noexcept { return paid_until_; }

 private:
  std::uint64_t per_second_;
  SteadyClock::time_point paid_until_ = SteadyClock::time_point::min();
};

}  // namespace varve::inline v0::net
