// VoteDelay: the longest time that a node has lately taken to store a replica's state.
#pragma once

#include <cstdint>

namespace varve::inline v0::raft {

// One thread. Times are monotonic milliseconds.
class VoteDelay {
 public:
  void note(std::uint64_t began_ms, std::uint64_t now_ms) noexcept {
    if (now_ms - began_ms < ms(now_ms)) return;
    longest_ms_ = now_ms - began_ms;
    noted_ms_ = now_ms;
  }
  std::uint64_t ms(std::uint64_t now_ms) const noexcept {
    constexpr std::uint64_t memory_ms = 10'000;
    return now_ms - noted_ms_ < memory_ms ? longest_ms_ : 0;
  }

 private:
  std::uint64_t longest_ms_ = 0;
  std::uint64_t noted_ms_ = 0;
};

}  // namespace varve::inline v0::raft
