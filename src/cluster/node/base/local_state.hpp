// LocalState: what a node stores for itself. Its log is also the lock of the directory.
#pragma once

#include <string>
#include <vector>

#include "cluster/metadata/records.hpp"
#include "stream/node/broker_node.hpp"
#include "stream/table/table.hpp"

namespace varve::inline v0::cluster {

inline constexpr const char* metadata_folder = "_cluster";

// Any thread. All members block.
class LocalState {
 public:
  explicit LocalState(stream::Context& context) : table_(context, stream::node_folder) {}

  Result<void> open();
  Result<void> close() { return table_.close(); }

  // Without a directory id if none is stored.
  Result<Identity> identity() const;
  Result<void> store(const Identity& identity);

  // Whether `name` declares a restore that this directory has not been through.
  bool is_new_restore(const std::string& name) const;
  // Atomically stores the metadata's next generation, and the changes with which it must begin. A
  // forced recovery has no name and no plan.
  Result<void> commit_restore(const std::string& name, const Identity& identity,
                              const std::vector<KeyValue>& plan);
  // Both hold from then until finish_restore(), and do not block.
  bool is_recovering() const;
  std::vector<KeyValue> restore_plan() const;
  Result<void> finish_restore(const std::string& name);
  // That generation of the metadata lacks nothing of the one before, so replicas that it does not
  // list are no orphans.
  Result<void> carry_replicas_over(std::uint32_t generation);

  Result<std::vector<LocalReplica>> replicas() const;
  Result<void> store(const std::vector<LocalReplica>& replicas);
  Result<void> erase(const GroupId& group);

  // A replica that is marked as an old copy does not open until it is rebuilt or recovered.
  Result<void> mark_replicas_old();
  bool is_old(const GroupId& group) const;
  Result<void> unmark_old(const GroupId& group);

  Result<std::vector<RetiredReplica>> retired() const;
  Result<void> store_retired(const RetiredReplica& copy);
  Result<void> erase_retired(const std::string& folder);

  // The folders that KeptCopies has made.
  std::vector<std::string> kept_copies() const;
  Result<void> store_kept_copy(const std::string& folder);
  Result<void> erase_kept_copy(const std::string& folder);

 private:
  stream::Table table_;
};

// Opens the state of a stopped node. Fails, and creates nothing, unless it is a member.
Result<Identity> open_member(const stream::Context& context, LocalState& local);

// What to do about a `_node` folder that is damaged or missing.
Error lost_local_state(const std::string& damage);

// The folder of a replica, and the name of its log in Raft. Replicas of different generations must
// not talk to each other, so their logs have different names.
std::string folder_of(const LocalReplica& replica);
std::string log_name(const std::string& folder, std::uint32_t generation);

}  // namespace varve::inline v0::cluster
