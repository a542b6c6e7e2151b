// WriteQuorum: delays acknowledgements until enough members have stored an entry. libraft commits
// at a majority of the voters; this also counts standbys and can require more.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "raft/consensus/completions.hpp"
#include "raft/consensus/replica_host.hpp"

namespace varve::inline v0::raft {

class WriteQuorum {
 public:
  WriteQuorum(Completions& completions, std::uint64_t timeout_ms) noexcept
      : completions_(completions), timeout_ms_(timeout_ms) {}

  // Applies to the current waiters too. 0 and 1 require only the commit.
  void set(unsigned members) noexcept { members_ = members; }
  // Whether a committed entry must wait(): for more members, or behind earlier waiters.
  bool delays() const noexcept { return members_ > 1 || !empty(); }
  bool empty() const noexcept { return waiters_.empty(); }

  void wait(std::uint64_t index, std::uint64_t now_ms, Done<void> done);
  // Completes waiters in the order of their entries. `stored`: the last entry of each member.
  void release(std::uint64_t committed, std::vector<std::uint64_t> stored);
  // Both fail waiters with Errc::indeterminate.
  void expire(std::uint64_t now_ms);
  void abandon(const char* why);

 private:
  struct Waiter {
    std::uint64_t since_ms = 0;
    Done<void> done{};
  };

  Completions& completions_;
  std::uint64_t timeout_ms_;
  unsigned members_ = 0;
  std::multimap<std::uint64_t, Waiter> waiters_;  // by index
};

}  // namespace varve::inline v0::raft
