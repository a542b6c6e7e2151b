// ElectionTimer: starts a replica's election early, by moving the clock that the replica sees.
//
// Raft's safety does not depend on clocks, and reads use no leases. A pre-vote precedes every
// election, so a wrong guess does not depose a leader that the majority still hears.
#pragma once

#include <algorithm>
#include <cstdint>

namespace varve::inline v0::raft {

// One thread. Times are milliseconds of the real monotonic clock.
class ElectionTimer {
 public:
  ElectionTimer(std::uint64_t election_ms, std::uint64_t heartbeat_ms) noexcept
      : election_ms_(election_ms), heartbeat_ms_(heartbeat_ms) {}

  // How far the replica's clock is ahead. Never decreases.
  std::uint64_t ahead_ms() const noexcept { return ahead_ms_; }

  // The leader of `term` is gone. The replica grants votes from now on, and campaigns after the
  // `rank` voters before it had their turn. Taking turns avoids split votes.
  void leader_lost(std::uint64_t term, std::uint64_t rank, std::uint64_t now_ms) noexcept {
    const std::uint64_t turn_ms = std::max(2 * heartbeat_ms_, election_ms_ / 4);
    ahead_ms_ += election_ms_;
    term_ = term;
    due_ms_ = until_ms_ = now_ms + std::min(rank * turn_ms, election_ms_);
  }

  // The replica is the preferred leader of a new group. It campaigns repeatedly for a while,
  // because the other members may not have opened the log yet.
  void lead_first(std::uint64_t term, std::uint64_t now_ms) noexcept {
    term_ = term;
    due_ms_ = now_ms;
    until_ms_ = now_ms + 2 * election_ms_;
  }

  void cancel() noexcept { term_ = 0; }

  // Call before each tick. Returns false if the replica must skip it to wait for its turn.
  bool before_tick(std::uint64_t term, std::uint64_t now_ms) noexcept {
    if (term_ == 0 || term != term_) {
      cancel();
      return true;
    }
    const bool last = now_ms >= until_ms_;
    if (now_ms < due_ms_) return due_ms_ != until_ms_;
    ahead_ms_ += 2 * election_ms_;  // the longest randomized timeout
    due_ms_ = now_ms + heartbeat_ms_;
    if (last) cancel();
    return true;
  }

 private:
  std::uint64_t election_ms_;
  std::uint64_t heartbeat_ms_;
  std::uint64_t ahead_ms_ = 0;
  std::uint64_t term_ = 0;  // in which to campaign early; 0: none
  std::uint64_t due_ms_ = 0;
  std::uint64_t until_ms_ = 0;
};

}  // namespace varve::inline v0::raft
