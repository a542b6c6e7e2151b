// Replicas: opens, configures and retires this node's replicas so that they match the metadata.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/views.hpp"
#include "cluster/node/repair/collector.hpp"
#include "cluster/node/repair/damage_list.hpp"
#include "cluster/node/replicas/steward.hpp"
#include "cluster/node/replicas/voter_check.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"
#include "stream/partition/partition.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::cluster {

// It does nothing while the node is not ready, because outdated metadata could make it delete a
// replica that is needed. The replica of the metadata itself is not among these.
class Replicas {
 public:
  using PartitionPtr = std::shared_ptr<stream::Partition>;

  Replicas(NodeCore& core, Steward& steward, const Views& views, DamageList& damage,
           VoterCheck& voter_check, Collector& collector, const stream::PartitionPorts& ports,
           stream::ReplicatedCoordinator& coordinator);

  // How many replicas are opened or closed at a time. Each occupies a worker of the broker.
  std::uint32_t jobs_max() const { return std::min(core_.broker.options.threads - 2, 8u); }

  // Before the strand runs.
  Result<void> load();

  // For the strand.
  void reconcile(const GroupId& group);
  void reconcile_all();
  // Whether a replica that has not failed is being opened, or waits for its turn.
  bool is_opening() const {
    return std::ranges::any_of(slots_, [this](const auto& one) {
      const Slot& slot = one.second;
      return !slot.open && !slot.warned && (slot.busy || due_.contains(one.first));
    });
  }
  // Of assigned replicas that are damaged, or could not be opened or configured.
  stream::Findings failures() const;
  // Call it when a replica knows its members.
  void note_begun(const GroupId& group);
  // Retires the replica's files, and opens it again, empty.
  void discard(const GroupId& group);
  // Closes the replica for a moment to read how far it goes.
  void find_last_entry(const GroupId& group, std::function<void(Result<raft::LastEntry>)> done);
  // Closes all replicas; reconcile_all() opens them again.
  void suspend(stream::Task done);
  // Starts no more work. `done` runs when none is under way.
  void stop(stream::Task done);

  // For any thread.
  PartitionPtr find(const GroupId& group) const;
  std::vector<PartitionPtr> partitions() const;
  Result<std::shared_ptr<Replicator>> replicate(const GroupId& group) const;
  // See PartitionPorts::set_aside.
  Result<void> set_aside(const GroupId& group, Offset end) const;
  // After stop(). Blocks.
  Result<void> close_all();

 private:
  // What the settings of a partition depend on.
  struct Applied {
    stream::TopicConfig config{};
    std::uint32_t factor = 0;
    std::uint32_t write_quorum = 0;
    stream::TopicConfig overrides{};

    friend bool operator==(const Applied&, const Applied&) = default;
  };
  struct Slot {
    std::optional<LocalReplica> record{};
    bool open = false;
    bool busy = false;
    std::optional<Retirement> discard{};
    bool has_begun = false;  // `record` is to say so
    bool warned = false;
    std::string failure{};         // of the last attempt
    bool may_be_restored = false;  // its files predate this start, and were not examined yet
    bool listed = false;           // the current copy of the metadata has assigned it to this node
    bool is_missing = false;       // it had no folder at the start; not logged yet
    Clock::time_point retry_at{};
    std::optional<Clock::time_point> kept_until{};  // it has moved away
    Applied applied{};
    std::int64_t start_offset = 0;
    std::function<void(Result<raft::LastEntry>)> on_last_entry{};
  };
  struct Opened {
    LocalReplica record{};
    PartitionPtr partition{};       // null for the coordinator
    bool has_other_voters = false;  // whatever the assignment says later
  };
  using Work = std::function<Result<void>()>;

  void note_current(const GroupId& group, Slot& slot);
  void drain();
  void step(const GroupId& group, Slot& slot);
  bool outlasts_move(const GroupId& group, Slot& slot);
  void step_unwanted(const GroupId& group, Slot& slot);
  void step_wanted(const GroupId& group, Slot& slot, const Assignment& wanted);
  void start_renew(const GroupId& group, Slot& slot, const Assignment& wanted);
  void start_store(Slot& slot, const LocalReplica& record);
  void store_records();
  void start_close(const GroupId& group, Slot& slot, Status reason);
  void start_open(const GroupId& group, Slot& slot, const Assignment& wanted);
  void start_voter_check(const GroupId& group, Slot& slot);
  void start_last_entry(const GroupId& group, Slot& slot);
  void configure(const GroupId& group, Slot& slot, const Assignment& wanted);
  Result<std::shared_ptr<const stream::TopicSettings>> resolve(const Applied& applied) const;
  void run(const GroupId& group, Slot& slot, Work work, std::function<void(Slot&)> on_success);
  void finish(const GroupId& group, const Result<void>& result,
              const std::function<void(Slot&)>& on_success);
  void pause(const GroupId& group, Slot& slot);
  void fail(const GroupId& group, Slot& slot, const Error& error);
  Retirement retirement(const GroupId& group, RetireReason otherwise) const;
  raft::ReplicaHooks hooks(const LocalReplica& record) const;
  void log(LogLevel level, std::string_view event, const LocalReplica& replica) const;

  // Blocks.
  Result<void> open_replica(const LocalReplica& replica,
                            const std::shared_ptr<const stream::TopicSettings>& settings,
                            std::int64_t start_offset, bool has_other_voters);

  NodeCore& core_;
  Steward& steward_;
  const Views& views_;
  DamageList& damage_;
  VoterCheck& voter_check_;
  Collector& collector_;
  const stream::PartitionPorts& ports_;
  stream::ReplicatedCoordinator& coordinator_;
  std::uint64_t directory_ = 0;

  std::map<GroupId, Slot> slots_;
  std::set<GroupId> due_;
  std::size_t running_ = 0;
  std::vector<LocalReplica> unstored_;  // their slots are busy
  bool storing_ = false;
  bool suspended_ = false;
  bool stopped_ = false;
  std::vector<stream::Task> on_idle_;

  mutable std::mutex mutex_;
  std::map<GroupId, Opened> opened_;
};

}  // namespace varve::inline v0::cluster
