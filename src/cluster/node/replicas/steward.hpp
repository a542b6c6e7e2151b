// Steward: looks after the groups that this node leads. It reports them to the other nodes, changes
// their members to match the metadata, and hands over leadership.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/replicas/next_step.hpp"

namespace varve::inline v0::cluster {

class Steward {
 public:
  // `serves` tells whether the local leader has committed an entry of its own. Only then are the
  // membership changes of its predecessors known to be committed.
  Steward(NodeCore& core, Gossip& gossip, std::function<bool(const GroupId&)> serves)
      : core_(core), gossip_(gossip), serves_(std::move(serves)) {}

  // A replica is tracked from before it opens until it has closed.
  void track(const GroupId& group, std::string log, std::uint32_t generation);
  void untrack(const GroupId& group);
  void update(const GroupId& group, const Replication& state);
  // Null unless a replica of that generation is open.
  const Replication* state(const GroupId& group, std::uint32_t generation) const;
  // What an open replica knows, for the leader at that address.
  void recall(const GroupId& group, const std::string& leader,
              Done<Result<raft::Recollection>> done) const;

  void tick();
  void review(const GroupId& group);
  void review_all();
  // Call it for each report that changes a group's leader or epoch.
  void note_report(const GroupReport& report);

  // Transfers leadership to the first replica.
  void elect(const GroupId& group, const Done<Status>& done);
  void describe_roster(const std::string& from, const message::AskRoster& ask,
                       const Done<Response<Roster>>& done);

  // Whether a hand-over is under way or could begin. For when NodeCore::stopping is set.
  bool is_handing_over() const;

 private:
  struct Tracked {
    std::string log{};
    std::uint32_t generation = 0;
    std::uint64_t serial = 0;
    Replication state{};
    std::optional<GroupReport> reported{};   // while it leads
    std::optional<std::uint64_t> settled{};  // the assignment's version, within this epoch
    bool busy = false;                       // with a review or a step
    bool again = false;                      // review it when that ends
    Step::Kind step = Step::Kind::none;      // that is under way
    bool handed_over = false;
    bool at_rest = false;  // it needs no periodic review while its replica sleeps
    Millis backoff{0};
    Clock::time_point retry_at{};
    Clock::time_point balance_at{};
    Clock::time_point epoch_began{};

    bool leads() const { return state.role == Replication::Role::leader; }
  };

  Tracked* find(const GroupId& group, std::uint64_t serial);
  const Assignment* assignment(const GroupId& group, const Tracked& tracked) const;
  GroupGoal goal(const GroupId& group, const Tracked& tracked, const Assignment& wanted) const;
  void adopt(Tracked& tracked, Replication state) const;
  bool has_broken_link() const;
  bool may_rest(const GroupId& group, const Tracked& tracked, const Assignment& wanted) const;
  void report(const GroupId& group, Tracked& tracked);
  Step decide(const GroupId& group, Tracked& tracked);
  void take_step(const GroupId& group, Tracked& tracked, const Step& step);
  void finish_step(const GroupId& group, Tracked& tracked, const Step& step,
                   const Result<void>& result);
  void release(const GroupId& group, Tracked& tracked, bool pause);

  NodeCore& core_;
  Gossip& gossip_;
  const std::function<bool(const GroupId&)> serves_;
  std::map<GroupId, Tracked> groups_;
  std::uint64_t serial_ = 0;
  std::size_t changes_ = 0;    // of members, under way
  std::set<GroupId> waiting_;  // for one of those to end
  Clock::time_point polled_{};
};

}  // namespace varve::inline v0::cluster
