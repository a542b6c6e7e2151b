// CommitNotices: tells followers of a commit that no further entry carries to them.
//
// A notice is an AppendEntries without entries, like a heartbeat. It leaves a moment after the
// commit, so that a busy log, whose next entries carry the commit anyway, sends none. Neither
// do the partitions of a busy broker, where notices and their replies would double the messages.
#pragma once

#include <cstdint>
#include <map>

#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class CommitNotices {
 public:
  CommitNotices(const ReplicaContext& context, const RaftEngine& engine) noexcept
      : context_(context), engine_(engine) {}

  void on_elected() noexcept;
  // The engine is about to send new entries, and the commit index with them.
  void on_append() noexcept { carried_ = context_.tail.committed(); }
  // Asks the host for a reminder if a notice may become due. Call it after each event on a leader.
  void schedule();
  // The reminder has come.
  void send_due();

 private:
  // Returns the entry up to `committed` to tell that member of; 0: none.
  std::uint64_t news_for(const RaftEngine::Peer& peer, std::uint64_t committed) const;

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  std::uint64_t carried_ = 0;
  std::uint64_t due_ = 0;  // the commit index when the reminder was requested; 0: none is pending
  std::map<std::uint64_t, std::uint64_t> told_;  // by member
};

}  // namespace varve::inline v0::raft
