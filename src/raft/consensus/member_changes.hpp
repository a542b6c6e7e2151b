// MemberChanges: adds, promotes and removes members and transfers leadership, one committed step at
// a time. It refuses changes that would leave the group without a majority.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "raft/consensus/leader_tracker.hpp"
#include "raft/consensus/raft_engine.hpp"

namespace varve::inline v0::raft {

class MemberChanges {
 public:
  // `has_open_appends`: whether an appended entry is uncommitted, or waits for the write quorum.
  MemberChanges(const ReplicaContext& context, RaftEngine& engine, const LeaderTracker& leaders,
                std::function<bool()> has_open_appends) noexcept
      : context_(context),
        engine_(engine),
        leaders_(leaders),
        has_open_appends_(std::move(has_open_appends)) {}

  // Adds the member if needed and gives it its role. Repeating an interrupted call continues it.
  void add(const Member& member, Done<void> done);
  void remove(std::uint64_t id, Done<void> done);
  // `id` 0: to the responding voter with the most entries. It first waits for the open appends,
  // whose outcome a former leader would not know, for as long as entries keep committing.
  void transfer(std::uint64_t id, Done<void> done);
  // Does not wait: for a leader that cannot complete its appends.
  void transfer_now(std::uint64_t id, Done<void> done);
  // While it is true, the leader must append nothing.
  bool transferring() const noexcept { return planned_ || engine_.transferring(); }
  // Ends the wait of transfer() when it is due. Call it after each event.
  void advance_transfer();
  void cancel_transfer();  // this replica no longer leads

  bool has_postponed() const noexcept { return !postponed_.empty(); }
  // Retries the changes that waited for the leader's first entry to commit.
  void resume();

 private:
  struct PlannedTransfer {
    std::uint64_t id = 0;
    std::uint64_t committed = 0;  // when the deadline was set
    std::uint64_t deadline_ms = 0;
    Done<void> done{};
  };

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
  const std::function<bool()> has_open_appends_;
  std::vector<std::function<void()>> postponed_;
  std::optional<PlannedTransfer> planned_{};
};

}  // namespace varve::inline v0::raft
