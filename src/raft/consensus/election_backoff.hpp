// ElectionBackoff: gives an election time to store its votes, and more after each failure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "raft/consensus/replica_host.hpp"

namespace varve::inline v0::raft {

// A vote is sent only once it is durable. If that takes longer than the election timeout, every vote
// arrives too late, and the writes of each new election keep the disks slow.
class ElectionBackoff {
 public:
  void note_leader(std::uint64_t term) noexcept {
    term_ = term;
    elections_ = until_ms_ = 0;
  }

  // Whether the election of `term` must not time out yet. Call it only while the term is durable.
  bool holds(std::uint64_t term, ReplicaHost& host, std::uint64_t election_ms) {
    constexpr std::uint64_t prompt_elections = 2;  // a split vote is no sign of a slow disk
    constexpr std::uint64_t doublings_max = 4;
    if (term != term_ && ++elections_ > prompt_elections) {
      const std::uint64_t least_ms = election_ms
                                     << std::min(elections_ - prompt_elections, doublings_max);
      until_ms_ = host.now_ms() + least_ms + host.random() % (least_ms + 1);
    }
    if (std::exchange(term_, term) != term) began_ms_ = host.now_ms();
    if (elections_ == 0) return false;
    // The voters' disks are taken to be like this one.
    const std::uint64_t storing_ms =
        std::min(3 * host.vote_delay_ms(), timeout_stretch_max * election_ms);
    return host.now_ms() < std::max(until_ms_, began_ms_ + storing_ms);
  }

 private:
  std::uint64_t term_ = 0;
  std::uint64_t elections_ = 0;  // since the last leader
  std::uint64_t began_ms_ = 0;
  std::uint64_t until_ms_ = 0;
};

}  // namespace varve::inline v0::raft
