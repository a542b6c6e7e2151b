// How a partition reaches the rest of the broker, and of the cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "stream/api/groups.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/partition/flusher.hpp"
#include "stream/partition/partition_holds.hpp"
#include "stream/partition/tiering.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::stream {

class WriteCache;

// The state of one replica of a partition.
struct ReplicaStatus {
  Replication replication{};  // Role::none while the log is not open
  Status status{};       // success: this replica leads and serves; storage_error: it is offline
  bool damaged = false;  // offline until its files are repaired or deleted
};

// An entry of a replicated log that has no offset.
struct LogNote {
  std::int32_t epoch = -1;  // of the leader that commits it
  std::string content{};    // empty: there is none
};

// The functions are called without a lock, and must not block. A `Done` must be called exactly once
// within a bounded time, on any thread, and at the latest before the broker's executor is destroyed.
struct PartitionPorts {
  // Optional. A partition that has been opened appends no records until this has succeeded.
  std::function<void(const RewindOffsets&, Done<Status>)> rewind_offsets{};

  // Optional, all three or none. See HoldKeeper.
  std::function<QueueUse(const std::string& topic)> queue_use{};
  std::function<void(const TopicPartition&, const Uuid& topic_id, bool with_letters, HoldList&)>
      add_queue_holds{};
  Task review_holds{};

  // These go to the coordinator.
  std::function<void(const JoinTransaction&, Done<Errc>)> join_transaction{};
  std::function<void(const FenceTransaction&, Done<Errc>)> fence_transaction{};

  // A single node sets these three.

  std::unique_ptr<Flusher> flusher{};
  // Errc::none if the producer's ongoing transaction includes the partition.
  std::function<Errc(ProducerId, const TopicPartition&)> check_transaction{};
  // Whether the coordinator is going to send the partition a marker for the producer.
  std::function<bool(std::int64_t producer_id, const TopicPartition&)> owes_marker{};

  // Optional. A single node's partition has opened in a leader epoch above 0.
  std::function<void(const TopicPartition&, std::int32_t epoch)> on_epoch{};

  std::unique_ptr<Tiering> tiering{};  // null without a store

  // A node of a cluster sets the rest. Those marked optional may be empty.

  // Returns a fresh Replicator for each opening of a partition's log. May block.
  std::function<Result<std::shared_ptr<Replicator>>(const TopicPartition&, const Uuid& topic_id)>
      replicate{};

  // Optional. Lets such a Replicator use write caching, before its log is opened. After a loss it
  // calls `on_caught_up` with the argument for WriteCache::end_loss().
  std::function<void(Replicator&, std::shared_ptr<WriteCache>,
                     std::function<void(const std::uint32_t&)> on_caught_up)>
      share_cache{};

  // Optional, all three or none. Without them, a tiered replica compares its log with the archive.
  // The first two commit a note, and return the last committed one, of such a Replicator.
  std::function<void(Replicator&, const LogNote&, Done<Result<void>>)> append_note{};
  std::function<void(Replicator&, Done<Result<LogNote>>)> find_note{};
  // Keeps a copy of the open replica's records below `end`, which are committed. Blocks.
  std::function<Result<void>(const TopicPartition&, const Uuid& topic_id, Offset end)> set_aside{};

  // Optional. For so long, committed transactions and deleted records stay in the log.
  Millis snapshot_spread{0};

  // As check_transaction, from the coordinator. A retriable code means that it was not reached.
  std::function<void(ProducerId, const TopicPartition&, Done<Errc>)> confirm_transaction{};

  // As owes_marker. After `false` the partition aborts the transaction, so the coordinator must
  // pass a barrier before it says so. An error means that it was not reached.
  std::function<void(std::int64_t producer_id, const TopicPartition&, Done<Result<bool>>)>
      confirm_marker_owed{};

  // Stores a DeleteRecords offset in the metadata, unless a higher one is there. Each node then
  // calls Partition::set_start_offset().
  std::function<void(const TopicPartition&, const Uuid& topic_id, std::int64_t offset,
                     Done<Status>)>
      store_start_offset{};

  // Optional. Returns Partition::export_producers() of the replica with that address.
  std::function<void(const std::string& member, const TopicPartition&, const Uuid& topic_id,
                     Done<Result<std::string>>)>
      fetch_producers{};

  // Optional. Called in order, on a worker, after a change of role, epoch, leader, members, in-sync
  // set or status. Not called for a mere rise of the high watermark.
  std::function<void(const TopicPartition&, const Uuid& topic_id, const ReplicaStatus&)>
      on_replica_change{};
};

}  // namespace varve::inline v0::stream
