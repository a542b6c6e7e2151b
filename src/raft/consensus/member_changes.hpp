// MemberChanges: adds, promotes and removes members and transfers leadership, one committed step at
// a time. It refuses changes that would leave the group without a majority.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "raft/consensus/leader_tracker.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class MemberChanges {
 public:
  MemberChanges(const ReplicaContext& context, RaftEngine& engine,
                const LeaderTracker& leaders) noexcept
      : context_(context), engine_(engine), leaders_(leaders) {}

  // Adds the member if needed and gives it its role. Repeating an interrupted call continues it.
  void add(const Member& member, Done<void> done);
  void remove(std::uint64_t id, Done<void> done);
  // `id` 0: to the responding voter with the most entries.
  void transfer(std::uint64_t id, Done<void> done);

  bool has_postponed() const noexcept { return !postponed_.empty(); }
  // Retries the changes that waited for the leader's first entry to commit.
  void resume();

 private:
  void change(const RaftEngine::Change& what, Done<void> done);
  void complete(Done<void> done, Result<void> result);
  void complete_failed(Done<void> done, const Error& error);
  void step_down(Done<void> done);
  bool responds(std::uint64_t id) const;
  std::string objection_to(const Member& member) const;
  std::string objection_to_losing(std::uint64_t voter) const;
  std::uint64_t best_successor() const;

  const ReplicaContext& context_;
  RaftEngine& engine_;
  const LeaderTracker& leaders_;
  std::vector<std::function<void()>> postponed_;
};

}  // namespace varve::inline v0::raft
