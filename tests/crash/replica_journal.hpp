// ReplicaJournal: the saved state and the high watermark that a replica may have after a crash.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "varve/replicator.hpp"

namespace varve::test {

class ReplicaJournal {
 public:
  // A call that is running or has failed may or may not have reached the disk.
  Result<void> save(ReplicaLog& log, const std::string& state) {
    possible_.push_back(state);
    auto saved = log.save(bytes(state));
    if (saved) possible_ = {state};
    return saved;
  }

  // The records below `end` are durable.
  void commit(ReplicaLog& log, Offset end) {
    allow_commit(end);
    log.commit(end);
    shown_ = std::max(shown_, end);
  }

  // Something else, such as a reset, may raise the high watermark to `end`.
  void allow_commit(Offset end) { committed_ = std::max(committed_, end); }

  // No record below it may be truncated.
  Offset committed() const noexcept { return committed_; }

  // The high watermark is never synced.
  void lost_power() noexcept { shown_ = {}; }

  // Returns what is wrong with a recovered replica, which must keep its state from then on.
  std::string check(const ReplicaLog& log) {
    const std::string state(text(log.saved()));
    if (std::ranges::find(possible_, state) == possible_.end())
      return "the replica's state is neither the acknowledged nor a requested one";
    possible_ = {state};
    if (log.synced_index() != log.end().index)
      return "the replica ends at entry " + std::to_string(log.end().index) + ", and claims " +
             std::to_string(log.synced_index()) + " durable ones";
    if (log.committed() < shown_ || log.committed() > committed_)
      return "the high watermark is " + std::to_string(log.committed().value) + ", not in [" +
             std::to_string(shown_.value) + ", " + std::to_string(committed_.value) + "]";
    committed_ = std::min(committed_, log.end().offset);  // a reset did not happen
    return {};
  }

 private:
  std::vector<std::string> possible_{std::string()};
  Offset shown_{};
  Offset committed_{};
};

}  // namespace varve::test
