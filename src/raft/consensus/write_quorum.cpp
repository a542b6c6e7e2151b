#include "raft/consensus/write_quorum.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

namespace varve::inline v0::raft {

void WriteQuorum::wait(std::uint64_t index, std::uint64_t now_ms, Done<void> done) {
  waiters_.emplace(index, Waiter{now_ms, std::move(done)});
}

void WriteQuorum::release(std::uint64_t committed, std::vector<std::uint64_t> stored) {
  if (stored.size() < members_) return;
  std::sort(stored.begin(), stored.end(), std::greater<>());
  const std::uint64_t reached =
      members_ > 1 ? std::min(committed, stored[members_ - 1]) : committed;
  for (; !empty() && waiters_.begin()->first <= reached; waiters_.erase(waiters_.begin()))
    completions_.post([done = std::move(waiters_.begin()->second.done)] { done({}); });
}

void WriteQuorum::expire(std::uint64_t now_ms) {
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    if (now_ms - waiter->second.since_ms < timeout_ms_) {
      ++waiter;
      continue;
    }
    completions_.post([done = std::move(waiter->second.done), members = members_] {
      done(Error(Errc::indeterminate, "the write quorum of " + std::to_string(members) +
                                          " was not reached in time; check the other replicas"));
    });
    waiter = waiters_.erase(waiter);
  }
}

void WriteQuorum::abandon(const char* why) {
  for (auto& waiter : std::exchange(waiters_, {}))
    completions_.post(
        [done = std::move(waiter.second.done), why] { done(Error(Errc::indeterminate, why)); });
}

}  // namespace varve::inline v0::raft
