// GroupOrigin: how a new log finds its group. It founds one, alone or with others, or joins the one
// that exists.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "raft/node/group_core.hpp"

namespace varve::inline v0::raft {

class GroupOrigin {
 public:
  GroupOrigin(const GroupCore& core, Origin origin, std::optional<Founding> given)
      : core_(core), origin_(std::move(origin)), given_(std::move(given)) {}

  // By the thread that starts or stops the Group.
  Result<void> check() const;
  Result<std::unique_ptr<Replica>> open_replica(ReplicaLog& log, ReplicaSettings settings) const;
  void reset() noexcept;

  // The rest is for the node's thread.
  Result<void> attach();  // once the core has the replica
  void tick(std::uint64_t now);
  // Whether a message for the replica with the id `to` is to be delivered.
  bool accepts(const std::string& address, std::uint64_t to);
  void meet(const std::string& address, const Meet& message);
  void ask_leader(const Leader& leader) const;

  bool begun() const noexcept { return begun_; }
  bool joining() const noexcept { return joining_; }
  const std::optional<Replication>& founding() const noexcept { return founding_; }
  bool leads_first() const;  // it is the preferred leader of a group that has had none
  Error not_begun() const;
  Member self() const;

 private:
  Result<std::uint64_t> given_id() const;
  Result<void> found_as_given(Replica& replica) const;
  Result<void> check_told() const;
  void find_origin();
  bool founds_alone() const;
  void note_living_at(const std::string& address);
  void found(const Members& members, bool joins);
  void begin();
  std::optional<MemberRole> committed_role() const;
  void arrive();
  Join join() const { return {self(), core_.replica->is_new()}; }
  void ask_to_join();

  const GroupCore& core_;
  const Origin origin_;
  const std::optional<Founding> given_;
  bool begun_ = false;    // the replica takes part
  bool joining_ = false;  // it must ask to be a member, or to vote
  // Set while the first entry is being written, when nobody else may use the replica: how it fared
  // before.
  std::optional<Replication> founding_;
  std::uint64_t opened_ms_ = 0;
  std::uint64_t looked_ms_ = 0;
  std::map<std::string, Meet> met_;  // founders, by their addresses
  std::set<std::string> lives_at_;   // who has the log, while it is new here
};

}  // namespace varve::inline v0::raft
