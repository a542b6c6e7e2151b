// ReadBarriers: linearizable reads. A barrier completes when a majority has confirmed the leader's
// term after the request arrived. No other leader can then have acknowledged anything before it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "raft/consensus/completions.hpp"
#include "raft/consensus/replica_host.hpp"
#include "raft/consensus/tail.hpp"

namespace varve::inline v0::raft {

inline constexpr const char* no_majority =
    "no majority of the replicas is storing new entries; check their disks";

class ReadBarriers {
 public:
  ReadBarriers(const Tail& tail, Completions& completions, std::uint64_t timeout_ms) noexcept
      : tail_(tail), completions_(completions), timeout_ms_(timeout_ms) {}

  // Starts a new round. The barrier also waits until entry `index` is committed.
  void add(std::uint64_t self, std::uint64_t index, std::uint64_t now_ms, Done<Offset> done) {
    barriers_.push_back({++round_, index, now_ms, {self}, std::move(done)});
  }
  bool empty() const noexcept { return barriers_.empty(); }
  std::uint64_t round() const noexcept { return round_; }

  // Confirming a round also confirms the earlier ones.
  void confirm(std::uint64_t id, std::uint64_t round) {
    for (Barrier& barrier : barriers_)
      if (barrier.round <= round && !barrier.has(id)) barrier.confirmed.push_back(id);
  }

  // Completes the confirmed barriers with the high watermark, and fails those that timed out.
  void release(const Members& members, std::uint64_t now_ms) {
    std::erase_if(barriers_, [&](Barrier& barrier) {
      int balance = 0;
      for (const Member& member : members)
        if (member.role == MemberRole::voter) balance += barrier.has(member.id) ? 1 : -1;
      const bool passed = balance > 0 && tail_.committed() >= barrier.index;
      if (!passed && now_ms - barrier.since_ms <= timeout_ms_) return false;
      const Result<Offset> end =
          passed ? Result<Offset>(Offset{tail_.find(tail_.committed())->end_offset})
                 : Error(Errc::timed_out, no_majority);
      completions_.post([done = std::move(barrier.done), end] { done(end); });
      return true;
    });
  }

  void fail(const Error& error) {
    for (Barrier& barrier : std::exchange(barriers_, {}))
      completions_.post([done = std::move(barrier.done), error] { done(error); });
  }

 private:
  struct Barrier {
    std::uint64_t round = 0;
    std::uint64_t index = 0;
    std::uint64_t since_ms = 0;
    std::vector<std::uint64_t> confirmed{};
    Done<Offset> done{};

    bool has(std::uint64_t id) const noexcept {
      return std::find(confirmed.begin(), confirmed.end(), id) != confirmed.end();
    }
  };

  const Tail& tail_;
  Completions& completions_;
  std::uint64_t timeout_ms_;
  std::vector<Barrier> barriers_;
  std::uint64_t round_ = 0;
};

}  // namespace varve::inline v0::raft
