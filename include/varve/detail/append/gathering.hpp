// Gathering: a short delay before a flush, so that more appends share it.
//
// A thread that was told that its append is durable usually appends again at once. A flush that
// begins before that misses it, and also takes longer while such threads run: pages that are being
// written are first taken away from every processor that may be storing into them. So the leader
// waits until as many appends have arrived as the last flush served. PostgreSQL's commit_delay and
// commit_siblings do the same; here the length of the delay, and how often it is tried, adapt.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>
#include <utility>

namespace varve::inline v0::detail {

class Gathering {
 public:
  // Somebody has come to wait for a flush, perhaps to lead it. Any thread.
  void arrive() noexcept { arrived_.fetch_add(1, std::memory_order_relaxed); }

  // The rest is for who leads, one at a time.

  // Before a flush: waits for each next arrival for an eighth of what the last flush took, from 0.1
  // to 1 ms. In all it waits no longer than that flush, or 1 ms. The more often that was in vain,
  // the more flushes begin without it. Returns whether it waited.
  bool wait() noexcept;

  // The flush begins: who arrives from now on is served by the next.
  void begin() noexcept;
  void end(std::chrono::nanoseconds took) noexcept;

 private:
  static constexpr std::uint32_t skips_max = 63;

  std::atomic<std::uint32_t> arrived_{0};
  std::uint32_t begun_ = 0;              // arrived_ when the last flush began
  std::uint32_t served_ = 0;             // by that flush
  std::uint32_t wanted_ = 0;             // what arrived_ is once they are all back
  std::chrono::nanoseconds patience_{};  // for the next arrival
  std::chrono::nanoseconds longest_{};   // for all of them
  std::uint32_t skips_ = 0;              // flushes to begin without waiting, after a wait in vain
  std::uint32_t skips_left_ = 0;
};

inline bool Gathering::wait() noexcept {
  const auto missing = [this] {
    return static_cast<std::int32_t>(wanted_ - arrived_.load(std::memory_order_relaxed)) > 0;
  };
  std::this_thread::yield();  // lets those about to append join, whoever they are
  if (!missing()) return false;
  if (skips_left_ > 0) {
    --skips_left_;
    return false;
  }
  const auto begin = std::chrono::steady_clock::now();
  auto until = begin + patience_;
  std::uint32_t seen = arrived_.load(std::memory_order_relaxed);
  auto now = begin;
  do {
    std::this_thread::yield();
    now = std::chrono::steady_clock::now();
    const std::uint32_t arrived = arrived_.load(std::memory_order_relaxed);
    if (std::exchange(seen, arrived) != arrived)
      until = std::min(now + patience_, begin + longest_);
  } while (missing() && now < until);
  skips_ = missing() ? std::min(2 * skips_ + 1, skips_max) : skips_ / 2;
  skips_left_ = skips_;
  return true;
}

inline void Gathering::begin() noexcept {
  const std::uint32_t arrived = arrived_.load(std::memory_order_relaxed);
  served_ = arrived - begun_;
  begun_ = arrived;
}

inline void Gathering::end(std::chrono::nanoseconds took) noexcept {
  wanted_ = arrived_.load(std::memory_order_relaxed) + served_;
  constexpr std::chrono::nanoseconds patience_max = std::chrono::milliseconds(1);
  // A sleeping thread needs about this long to come back. A disk that hung once may not do so again.
  constexpr std::chrono::nanoseconds wake_up = std::chrono::microseconds(100);
  patience_ = std::clamp(took / 8, std::min(took, wake_up), patience_max);
  longest_ = std::min(took, patience_max);
}

}  // namespace varve::inline v0::detail
