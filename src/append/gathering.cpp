#include "append/gathering.hpp"

#include <sched.h>

#include <algorithm>

namespace varve::inline v0::detail {

bool Gathering::wait() noexcept {
  const auto missing = [this] {
    return static_cast<std::int32_t>(wanted_ - arrived_.load(std::memory_order_relaxed)) > 0;
  };
  sched_yield();  // lets those about to append join, whoever they are
  if (!missing()) return false;
  if (skips_left_ > 0) {
    --skips_left_;
    return false;
  }
  const auto until = std::chrono::steady_clock::now() + patience_;
  do sched_yield();
  while (missing() && std::chrono::steady_clock::now() < until);
  skips_ = missing() ? std::min(2 * skips_ + 1, skips_max) : skips_ / 2;
  skips_left_ = skips_;
  return true;
}

void Gathering::begin() noexcept {
  const std::uint32_t arrived = arrived_.load(std::memory_order_relaxed);
  served_ = arrived - begun_;
  begun_ = arrived;
}

void Gathering::end(std::chrono::nanoseconds took) noexcept {
  wanted_ = arrived_.load(std::memory_order_relaxed) + served_;
  constexpr std::chrono::nanoseconds patience_max = std::chrono::milliseconds(1);
  patience_ = std::min(took / 8, patience_max);  // a disk that hung once may not do so again
}

}  // namespace varve::inline v0::detail
