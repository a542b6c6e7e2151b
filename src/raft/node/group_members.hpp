// GroupMembers: reports and changes the members of a group, for NodeControl, raft::Cluster and nodes
// that ask to join.
#pragma once

#include <map>

#include "raft/node/group_origin.hpp"

namespace varve::inline v0::raft {

// The node's thread only. See NodeControl for the requests. `done` may be called inside the call.
class GroupMembers {
 public:
  GroupMembers(const GroupCore& core, const GroupOrigin& origin) : core_(core), origin_(origin) {}

  Replication status() const;  // while there is a replica
  void ask(const Ask& ask, const std::function<void(Answer)>& done);
  void measure(const Replica::Done<Replication>& done);
  Recollection recall(const std::string& address) const;
  void confirm(const Recollection& other, const Replica::Done<Confirmation>& done);
  void observe_epoch(Epoch epoch);
  Result<void> check_leads() const;
  Result<Member> find_member(const std::string& address) const;  // on the leader
  void add(const Member& member, bool is_new, const Replica::Done<void>& done);
  void set_role(const std::string& address, bool votes, const Replica::Done<void>& done);
  void remove(const std::string& address, const Replica::Done<void>& done);
  void transfer(const std::string& address, const Replica::Done<void>& done);
  void handle_join(const std::string& address, const Join& who);
  void reset() noexcept { refused_.clear(); }

 private:
  Replica::Done<void> after_telling(Replica::Done<void> done);
  void remove_reader(const std::string& name, const Replica::Done<void>& done);
  void compare(const Recollection& other, const Replica::Done<Confirmation>& done);
  Result<void> check_joins(const Member& member, bool is_new) const;
  void take_in(const Join& who);
  void note_refused(const Member& who, const Error& why, std::uint64_t patience_ms);

  const GroupCore& core_;
  const GroupOrigin& origin_;
  // Who asks to join, and cannot: since when; 0: that was told.
  std::map<std::uint64_t, std::uint64_t> refused_;
};

}  // namespace varve::inline v0::raft
