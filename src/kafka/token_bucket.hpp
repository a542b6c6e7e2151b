// TokenBucket: a rate that several connections share in the order of their arrival.
#pragma once

#include <algorithm>
#include <chrono>
#include <mutex>

namespace varve::inline v0::kafka {

// It holds one second's worth, and may go into debt. A turn is the total that was spent before it,
// and comes when that much has been earned. So later arrivals cannot delay it, and a new rate applies
// to those that already wait. Thread-safe.
class TokenBucket {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Times the rate. Other connections wait that long, and Java's producer gives up after two minutes.
  static constexpr std::chrono::minutes abandoned_max{1};

  TokenBucket(double per_second, Time now) noexcept
      : rate_(per_second), earned_(per_second), updated_(now) {}

  double rate() const {
    const std::lock_guard lock(mutex_);
    return rate_;
  }

  void set_rate(double per_second, Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    rate_ = per_second;
  }

  // Returns the turn of this amount.
  double spend(double amount, Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    const double turn = spent_;
    spent_ += amount;
    return turn;
  }

  // For a connection that has spent `amount` in advance, and leaves instead of waiting for `turn`.
  void abandon(double turn, double amount, Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    abandoned_ += std::clamp(turn - earned_, 0.0, amount);
  }

  // The turn at which a new connection may spend in advance. It has come, unless too much was
  // abandoned: otherwise a client with a connection for each request would have no limit.
  double first_turn(Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    return earned_ + abandoned_ - rate_ * Seconds(abandoned_max).count();
  }

  // At most an hour.
  std::chrono::nanoseconds time_until(double turn, Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    if (turn <= earned_) return {};
    return std::chrono::ceil<std::chrono::nanoseconds>(
        Seconds(std::min((turn - earned_) / rate_, 3600.0)));
  }

  bool is_full(Time now) {
    const std::lock_guard lock(mutex_);
    earn(now);
    return earned_ >= spent_ + rate_;
  }

 private:
  using Seconds = std::chrono::duration<double>;

  void earn(Time now) noexcept {
    now = std::max(now, updated_);  // another thread may have read the clock later
    const double income = rate_ * Seconds(now - updated_).count();
    earned_ = std::min(earned_ + income, spent_ + rate_);
    abandoned_ = std::max(abandoned_ - income, 0.0);
    updated_ = now;
  }

  mutable std::mutex mutex_;
  double rate_;
  double earned_;
  double spent_ = 0;
  double abandoned_ = 0;  // the part of the debt whose connections have left
  Time updated_;
};

}  // namespace varve::inline v0::kafka
