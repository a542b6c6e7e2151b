// Budgets: divides a node's limits for memory, scrubbing and catch-up among its replicas.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

// One thread. Times are monotonic milliseconds.
class Budgets {
 public:
  explicit Budgets(const NodeOptions& options) noexcept
      : window_bytes_(options.window_bytes),
        window_share_(options.window_bytes),
        scrub_step_us_(scrub_step_bytes * 1'000'000 / options.scrub_bytes_per_second),
        catch_ups_max_(options.catch_ups_max) {}

  // ---- window memory ----

  // What one replica may keep.
  std::uint64_t window_share() const noexcept { return window_share_; }

  // Replicas with very small windows keep them; the others divide the rest equally.
  void divide_window(const auto& replicas, const auto& bytes_of) noexcept {
    const std::uint64_t small = window_bytes_ / (4 * std::max<std::size_t>(replicas.size(), 1));
    std::uint64_t rest = window_bytes_;
    std::uint64_t large = 0;
    for (const auto& replica : replicas) {
      const std::uint64_t bytes = bytes_of(replica);
      if (bytes > small)
        ++large;
      else
        rest -= bytes;
    }
    window_share_ = rest / std::max<std::uint64_t>(large, 1);
  }

  // ---- entries that followers have yet to store ----

  bool may_buffer() const noexcept {
    return unstored_bytes_ < std::max<std::uint64_t>(window_bytes_, 32u << 20);
  }
  // `counted` is the replica's share, which it keeps between calls.
  void count_unstored(std::uint64_t& counted, std::uint64_t bytes) noexcept {
    unstored_bytes_ += bytes - std::exchange(counted, bytes);
  }

  // ---- load ----

  // Whether many replicas have stored entries in this heartbeat interval, or in the last.
  bool is_busy() const noexcept {
    constexpr std::size_t quiet_writers_max = 8;
    return std::max(writers_, earlier_writers_) > quiet_writers_max;
  }
  // `counted` is the interval in which the replica was last counted, which it keeps between calls.
  void count_writer(std::uint64_t& counted) noexcept {
    if (std::exchange(counted, interval_) != interval_) ++writers_;
  }
  void end_interval() noexcept {
    ++interval_;
    earlier_writers_ = std::exchange(writers_, 0);
  }

  // ---- scrubbing ----

  // Whether a replica may scrub one step now. `turn` is its reservation, which it keeps between
  // calls, so that replicas are served in the order in which they first asked.
  bool may_scrub(std::optional<std::uint64_t>& turn, std::uint64_t now_ms) noexcept {
    if (!turn) {
      scrub_free_us_ = std::max(scrub_free_us_, now_ms * 1000);
      turn = scrub_free_us_ / 1000;
      scrub_free_us_ += scrub_step_us_;
    }
    if (now_ms < *turn) return false;
    turn.reset();
    return true;
  }

  // ---- catching up ----

  // A catch-up that stores nothing for so long has lost its source or its disk, and stops counting.
  static constexpr std::uint64_t catch_up_stalled_ms = 10'000;

  // Throttled catch-ups can take hours, so they have places of their own.
  bool may_catch_up(std::uint64_t now_ms, bool throttled = false) const noexcept {
    const auto active = std::count_if(catch_ups_.begin(), catch_ups_.end(), [&](const auto& one) {
      return one.second.throttled == throttled &&
             now_ms - one.second.progress_ms < catch_up_stalled_ms;
    });
    return static_cast<std::size_t>(active) < catch_ups_max_;
  }
  bool begin_catch_up(const void* replica, std::uint64_t now_ms, bool throttled = false) {
    if (!may_catch_up(now_ms, throttled)) return false;
    catch_ups_[replica] = {now_ms, throttled};
    return true;
  }
  // A catch-up waits for a rate limit, which may have been set after it began.
  void note_catch_up_throttled(const void* replica, std::uint64_t now_ms) noexcept {
    if (const auto found = catch_ups_.find(replica); found != catch_ups_.end())
      found->second = {now_ms, true};
  }
  void note_catch_up_progress(const void* replica, std::uint64_t now_ms) noexcept {
    if (const auto found = catch_ups_.find(replica); found != catch_ups_.end())
      found->second.progress_ms = now_ms;
  }
  void end_catch_up(const void* replica) noexcept { catch_ups_.erase(replica); }

 private:
  struct Place {
    std::uint64_t progress_ms = 0;  // when it made progress last
    bool throttled = false;
  };

  static constexpr std::uint64_t scrub_step_bytes = 1u << 20;

  const std::uint64_t window_bytes_;
  std::uint64_t window_share_;
  std::uint64_t unstored_bytes_ = 0;
  std::uint64_t interval_ = 1;
  std::size_t writers_ = 0;
  std::size_t earlier_writers_ = 0;
  const std::uint64_t scrub_step_us_;
  std::uint64_t scrub_free_us_ = 0;  // when the next reservation starts
  const std::size_t catch_ups_max_;
  std::map<const void*, Place> catch_ups_;
};

}  // namespace varve::inline v0::raft
