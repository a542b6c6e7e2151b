// LeaderTracker: which member leads, and whether it says that this replica was removed.
#pragma once

#include <cstdint>
#include <string>

#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class LeaderTracker {
 public:
  LeaderTracker(const ReplicaContext& context, const RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}

  void on_start();
  void on_leader_message();
  void tick();

  // Returns false for a candidate that is no member and must be ignored. A leader tells it so.
  bool admits(const Member& from, const RequestVote& message);
  void receive(const Member& from, const Removed& message);

  std::uint64_t leader_id() const;  // 0: none is known
  Member leader() const;            // without an address: none is known
  // The leader that reported the removal; empty: none.
  const std::string& removed_by() const noexcept { return removed_by_; }
  std::string removal_text() const;
  // The error for a request that needs the leader.
  Error not_leader() const;

 private:
  bool knows_leader() const;
  bool misses_leader() const;

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  std::string removed_by_{};
  std::uint64_t ask_at_ms_ = 0;
};

}  // namespace varve::inline v0::raft
