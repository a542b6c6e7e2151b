// CacheWatch: keeps a replica that has lost its page cache from deciding an election.
//
// It only delays and drops votes, as a network may, so synced entries keep Raft's guarantees. See
// docs/internals/write-caching.md.
#pragma once

#include <cstdint>
#include <map>

#include "raft/consensus/raft_engine.hpp"
#include "raft/consensus/replica_context.hpp"

namespace varve::inline v0::raft {

class CacheWatch {
 public:
  CacheWatch(const ReplicaContext& context, RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}

  // The last term of which this replica may have lost entries; 0: none. Call it before open().
  std::uint64_t find_lost_term() const;
  // Requires that the log has all its synced entries. Blocks.
  Result<void> open();

  // Whether this replica may lack entries that it has acknowledged.
  bool is_suspect() const noexcept { return is_suspect_; }
  // Whether it leads, and its owner has yet to handle a loss of the group.
  bool awaits_owner() const;

  // These require a running engine.
  void on_elected();
  void tick();
  // Passes the vote to the engine, now or with a later one.
  void receive(const Member& from, const VoteResult& vote, bool from_suspect);
  void receive(const Member& from, const AskCaughtUp& message);
  void receive(const CaughtUp& message);

 private:
  struct Grant {
    Member from{};
    VoteResult vote{};
    bool from_suspect = false;
  };
  using Grants = std::map<std::uint64_t, Grant>;  // by voter

  bool has_entry_of_term() const;
  void end_suspicion();

  const ReplicaContext& context_;
  RaftEngine& engine_;
  bool is_suspect_ = false;
  std::uint64_t lost_term_ = 0;
  std::uint64_t ask_at_ms_ = 0;
  std::uint64_t grants_term_ = 0;
  Grants pre_votes_;
  Grants votes_;
  std::uint64_t recovery_term_ = 0;  // the last that it has won with too few intact voters
};

}  // namespace varve::inline v0::raft
