// Partition: one log with its producers, and what readers see of it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/partition/partition_ports.hpp"
#include "stream/partition/partition_reader.hpp"
#include "stream/partition/producer_state.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

// Is woken, without a lock, when a partition's high watermark or status changes.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void wake() = 0;
};

// A LocalPartition on a single node, or a ReplicatedPartition in a cluster. No member blocks. Work
// that changes the log runs on the partition's strand. After a storage failure the partition is
// offline until it has been reopened.
//
// A replica that does not lead refuses requests with Errc::not_leader_or_follower.
class VARVE_EXPORT Partition : public std::enable_shared_from_this<Partition> {
 public:
  Partition(const Partition&) = delete;
  Partition& operator=(const Partition&) = delete;
  virtual ~Partition() = default;

  // The folder of a partition's log, and the name of its producer snapshot.
  static std::string folder_name(const TopicPartition& id, const Uuid& topic_id);

  // After Errc::request_timed_out the batch may or may not be in a replicated log. After
  // Errc::not_leader_or_follower and Errc::not_enough_replicas this call has appended nothing.
  virtual void produce(ProduceRequest request, Done<ProduceResult> done) = 0;

  // A replica ignores the marker of an older producer epoch, and refuses that of an older
  // coordinator with Errc::transaction_coordinator_fenced.
  virtual void write_marker(const MarkerRequest& request, Done<Status> done) = 0;
  // The greatest coordinator epoch in the producer's markers.
  std::int32_t coordinator_epoch(std::int64_t producer_id) const;

  void handle(ListOffset request, Done<OffsetResult> done);
  void handle(EndOfEpoch request, Done<OffsetResult> done);
  virtual void handle(const DeleteRecords& request, Done<OffsetResult> done) = 0;

  virtual void configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done) = 0;

  // Call it once per BrokerOptions::expiration_interval, on every replica.
  void expire_producers();

  // Completes when all that was acknowledged before is visible. Opens a local log if necessary. On
  // a leader it takes a round trip to a majority.
  virtual void settle(Done<Status> done) = 0;

  // Later requests fail with `reason`. If that is Errc::broker_not_available, a snapshot is stored.
  // It must have completed before the executor stops.
  virtual void close(Status reason, Done<Status> done) = 0;

  // Whether settle() is due before a read from `offset`. An `impatient` reader does not wait for
  // records to be flushed otherwise.
  virtual bool is_unsettled(std::int64_t offset, bool impatient) const = 0;

  // Checks an invariant, and returns `holds`. After a violation, which is logged, the partition goes
  // offline and rebuilds its state from its files. Any thread, without the partition's lock.
  bool ensure(bool holds, std::string_view rule);

  // Calls `use` on a worker, after settle().
  void with_view(std::function<void(const PartitionView&)> use);

  PartitionView view() const;
  // The same, but with the log and the offsets even if this replica does not lead.
  PartitionView replica_view() const;
  std::vector<AbortedTransaction> aborted(std::int64_t begin, std::int64_t end) const;
  // A follower fills in only the status, the folder, the size, the counters and the damage.
  PartitionDescription describe(bool with_producers) const;
  DamageWatch& damage() const { return *damage_; }
  void count_read(std::size_t size) { bytes_out_ += size; }

  virtual void watch(std::shared_ptr<Watcher> watcher);
  void unwatch(const std::shared_ptr<Watcher>& watcher);

  // For replicas.

  // Hides the records below `offset` at once, and deletes them when replication allows it. The
  // offset is not stored here: call this after make_partition() and after each change.
  virtual void set_start_offset(std::int64_t /*offset*/) {}
  // As last reported, so lags and the high watermark may be out of date.
  virtual ReplicaStatus replica_status() const { return {{}, view().status}; }
  // The producer state, for PartitionPorts::fetch_producers.
  Result<std::string> export_producers() const;

 protected:
  Partition(Context& context, const PartitionPorts& ports, TopicPartition id, const Uuid& topic_id,
            std::shared_ptr<const TopicSettings> settings);

  // On the strand.
  virtual void go_offline(const Error& error) = 0;
  PartitionLogSpec log_spec() const;
  Result<void> apply_policies();
  // Validates and converts the request's batch. After an error `result` is the reply.
  std::optional<StoredBatch> accept(const ProduceRequest& request, ProduceResult& result) const;
  ProduceResult produced(const BatchHeader& header, std::int64_t base_offset) const;
  // The offset that DeleteRecords asks for, or the reason to refuse it.
  OffsetResult check_deletion(const PartitionView& now, std::int64_t offset) const;
  // The invariants of the watermarks, and of one producer or all. Without the lock.
  Result<void> check_state(std::optional<std::int64_t> producer_id = std::nullopt) const;
  void count_append(const BatchHeader& header);
  void log_offline(const Status& status);
  void log_online();
  void log_orphan(std::int64_t first_offset) const;
  void log_snapshot_failure(const Error& error) const;

  // Requires the lock.
  void wake_watchers(Deferred& after) const;

  Context& context_;
  const PartitionPorts& ports_;
  const TopicPartition id_;
  const Uuid topic_id_;
  const std::string folder_;
  const Strand strand_;
  std::shared_ptr<const TopicSettings> settings_;  // for the strand only

  // Only the strand changes this group, so it reads it without the lock.
  mutable std::mutex mutex_;
  Status status_{Errc::not_leader_or_follower, "the partition is being opened"};
  std::shared_ptr<PartitionLog> log_;
  std::shared_ptr<PartitionArchive> archive_;  // once a tiered partition has a log
  ProducerState producers_;
  std::int64_t end_ = 0;  // of what `producers_` knows
  std::int64_t snapshot_offset_ = 0;
  std::int32_t leader_epoch_ = 0;

  std::int64_t high_watermark_ = 0;
  std::set<std::shared_ptr<Watcher>> watchers_;

  std::atomic<std::int64_t> deleted_below_{0};  // the log may still hold such records

 private:
  Result<void> apply_tiering();
  PartitionView locked_view() const;

  const std::shared_ptr<DamageWatch> damage_ = std::make_shared<DamageWatch>(context_, id_);
  std::atomic<std::uint64_t> records_in_{0};
  std::atomic<std::uint64_t> bytes_in_{0};
  std::atomic<std::uint64_t> bytes_out_{0};
};

// With PartitionPorts::replicate the result is a replica, which begins to open its log on a worker.
// So do not call this before the executor has started. `context` and `ports` must outlive it.
VARVE_EXPORT std::shared_ptr<Partition> make_partition(
    Context& context, const PartitionPorts& ports, TopicPartition id, const Uuid& topic_id,
    std::shared_ptr<const TopicSettings> settings);

// Deletes the log and the producer snapshot of a partition that is not open. Blocks.
VARVE_EXPORT Result<void> erase_partition(Volume& volume, const TopicPartition& id,
                                          const Uuid& topic_id);

}  // namespace varve::inline v0::stream
