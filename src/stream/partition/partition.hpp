// Partition: one log with its producers, and what readers see of it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/partition/partition_findings.hpp"
#include "stream/partition/partition_state.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

// A LocalPartition on a single node, or a ReplicatedPartition in a cluster. No member blocks. Work
// that changes the log runs on the partition's strand. After a storage failure the partition is
// offline until it has been reopened.
//
// A replica that does not lead refuses requests with Errc::not_leader_or_follower.
class VARVE_EXPORT Partition : public std::enable_shared_from_this<Partition> {
 public:
  Partition(Context& context, const PartitionPorts& ports, TopicPartition id, const Uuid& topic_id,
            std::shared_ptr<const TopicSettings> settings);
  Partition(const Partition&) = delete;
  Partition& operator=(const Partition&) = delete;
  virtual ~Partition() = default;

  // The folder of a partition's log, and the name of its producer snapshot.
  static std::string folder_name(const TopicPartition& id, const Uuid& topic_id);

  // For make_partition().
  void attach();

  // After Errc::request_timed_out the batch may or may not be in a replicated log. After
  // Errc::not_leader_or_follower and Errc::not_enough_replicas this call has appended nothing.
  virtual void produce(ProduceRequest request, Done<ProduceResult> done) = 0;

  // A replica ignores the marker of an older producer epoch, and refuses that of an older
  // coordinator with Errc::transaction_coordinator_fenced.
  virtual void write_marker(const MarkerRequest& request, Done<Status> done) = 0;
  virtual void handle(const AbortTransaction& request, Done<Status> done) = 0;
  // The greatest coordinator epoch in the producer's markers.
  std::int32_t coordinator_epoch(std::int64_t producer_id) const;

  void handle(ListOffset request, Done<OffsetResult> done);
  void handle(FindTimeRange request, Done<TimeRangePart> done);
  void handle(EndOfEpoch request, Done<OffsetResult> done);
  void handle(const DeleteRecords& request, Done<OffsetResult> done);

  // If the log must be reopened, that waits for its turn among the node's partitions.
  void configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done);

  // Call it once per BrokerOptions::expiration_interval, on every replica.
  void expire_producers();
  void close_idle_files() const { state_.close_idle_files(); }

  // For WhenFull::delete_oldest. evict() deletes this replica's segments up to and including `last`,
  // which have `size` bytes, and logs it. A replica's files go when replication releases them.
  bool is_evictable() const;
  void evict(const SegmentInfo& last, std::uint64_t size, Done<Status> done);
  std::int64_t evicted_below() const { return evicted_below_; }
  // The greatest offset of an eviction or a DeleteRecords that has begun here. It may be under way.
  std::int64_t deleting_below() const { return std::max(evicted_below(), requested_start_.load()); }

  // Keeps the leader's records in place for a backup: retention and compaction wait, and records
  // that DeleteRecords has hidden stay in the log. An unbroken hold of that backup continues.
  void hold_for_backup(std::uint64_t backup, Done<Result<BackupHold>> done);
  // What needs this replica's records. Every deletion asks permitted() with these.
  HoldList holds() const;
  // Lets retention know of a queue or a hold that has begun, moved or ended without a batch.
  void follow_holds();
  // Whether it has a segment that its retention, or the end of its jobs, could delete.
  bool may_expire() const;

  // For HoldKeeper.
  // Of a reader that is at `begin`, up to `end`. `holds`: it holds back the retention.
  Backlog backlog(std::int64_t begin, std::int64_t end, bool holds) const;
  // Adds the bytes that would leave this disk without its open transactions, its restore window and
  // its pending uploads. It may wait for the disk, but reads no records.
  void list_kept(Holds& all) const;
  void set_pressure(HoldPressure pressure);
  // Whether dead letters obey the retention here, because the topic has set it.
  bool expires_letters() const { return expires_letters_; }
  // With delete.finished.jobs: whether a segment can go if all below `end` is finished. The second
  // one deletes those of this replica.
  bool has_finished_below(std::int64_t end) const { return last_finished(end).has_value(); }
  void delete_finished(std::int64_t end);

  // Unlike the other members, the next four may wait for the disk.
  std::optional<BackupHold> find_hold(std::uint64_t backup) const {
    return state_.holds().find_backup(backup);
  }
  // Nullopt unless this replica has led ever since the hold began.
  std::optional<BackupHold> unbroken_hold(std::uint64_t backup) const;
  void end_hold(std::uint64_t backup);
  // Adds the bytes that the holds keep, except for backups.
  void list_holds(Holds& all) const;

  // Completes when all that was acknowledged before is visible. Opens a local log if necessary. On
  // a leader it takes a round trip to a majority.
  virtual void settle(Done<Status> done) = 0;

  // Later requests fail with `reason`. If that is Errc::broker_not_available, a snapshot is stored.
  // It must have completed before the executor stops.
  void close(Status reason, Done<Status> done);

  // Whether settle() is due before a read from `offset`. An `impatient` reader does not wait for
  // records to be flushed otherwise.
  virtual bool is_unsettled(std::int64_t offset, bool impatient) const = 0;

  // Checks an invariant, and returns `holds`. After a violation, which is logged, the partition goes
  // offline and rebuilds its state from its files. Any thread.
  bool ensure(bool holds, std::string_view rule);
  // Takes the partition offline until it is reopened. Any thread.
  void fail(Error error);

  // Calls `use` on a worker, after settle().
  void with_view(std::function<void(const PartitionView&)> use);

  PartitionView view() const { return state_.view(false); }
  // The same, but with the log and the offsets even if this replica does not lead.
  PartitionView replica_view() const { return state_.view(true); }
  std::vector<AbortedTransaction> aborted(std::int64_t begin, std::int64_t end) const;
  // A follower fills in only the status, the folder, the size, the counters and the damage.
  PartitionDescription describe(bool with_producers) const;
  DamageWatch& damage() const { return state_.damage(); }
  const std::string& folder() const { return state_.folder(); }
  void count_read(std::size_t size) { bytes_out_ += size; }

  virtual void watch(std::shared_ptr<Watcher> watcher) { state_.watch(std::move(watcher)); }
  void unwatch(const std::shared_ptr<Watcher>& watcher) { state_.unwatch(watcher); }

  // With write caching, makes the view's records below `end` safe from a power loss on all nodes.
  // Call it before such an offset is stored elsewhere. Unlike the other members, it blocks.
  Result<void> sync_cached(const PartitionView& now, std::int64_t end) const;
  // Whether this copy may lack records that it has acknowledged from the page cache.
  bool has_lost_cache() const;

  // For replicas.

  // What a follower may show to consumers. Nullopt unless it follows a leader and can replay.
  virtual std::optional<PartitionView> follower_view() const { return std::nullopt; }
  // Hides the records below `offset` at once, and deletes them when replication allows it. The
  // offset is not stored here: call this after make_partition() and after each change.
  virtual void set_start_offset(std::int64_t /*offset*/) {}
  // The greatest such offset, which may be beyond this replica's end.
  std::int64_t deleted_below() const { return state_.deleted_below(); }
  // See PartitionPorts. Errors: varve::Errc::closed while the log is not open.
  virtual void append_note(const LogNote& /*note*/, const Done<Result<void>>& done) {
    done(varve::Errc::closed);
  }
  virtual void find_note(const Done<Result<LogNote>>& done) { done(varve::Errc::closed); }
  // Unlike the other members, it blocks.
  Result<void> set_aside_below(Offset end) const { return ports_.set_aside(id_, topic_id_, end); }
  // As last reported, so lags and the high watermark may be out of date.
  ReplicaStatus replica_status() const { return state_.replica_status(); }
  // The producer state, for PartitionPorts::fetch_producers. A follower gives only a whole one.
  Result<std::string> export_producers() const { return state_.export_producers(); }

 protected:
  Context& context() const { return context_; }
  const PartitionPorts& ports() const { return ports_; }
  const TopicPartition& id() const { return id_; }
  const Uuid& topic_id() const { return topic_id_; }
  PartitionState& state() { return state_; }
  const PartitionState& state() const { return state_; }
  const std::shared_ptr<PartitionSpace>& space() const { return space_; }
  const std::shared_ptr<WriteCache>& cache() const { return cache_; }
  PartitionFindings& findings() const { return *findings_; }

  // Runs `work` on the strand, and keeps the partition alive for it.
  void post(auto work) {
    strand_.post([self = shared_from_this(), task = std::move(work)]() mutable {
      if (!detail::guarded(task))
        self->go_offline(Error(std::make_error_code(std::errc::not_enough_memory)));
    });
  }

  // All that follows runs on the strand.

  virtual void go_offline(const Error& error) = 0;
  // Closes the log. Later requests fail with `reason`.
  virtual Result<void> shut_down(const Status& reason) = 0;
  // Applies new settings to the open log. `reopens`: they change its segments or its syncs.
  virtual Status reconfigure(bool reopens) = 0;
  // For DeleteRecords, with an `offset` up to the high watermark. `start` is the start offset.
  virtual void delete_below(std::int64_t offset, std::int64_t start,
                            const Done<OffsetResult>& done) = 0;
  // Deletes the hidden records of the open log that no hold keeps any more.
  virtual void resume_deletion() = 0;

  const TopicSettings& settings() const { return *settings_; }
  // `on_rolled` gets the end of each sealed segment, on any thread. It has a snapshot stored, which
  // bounds the replay after a crash to one segment.
  Options log_options(std::function<void(const Offset&)> on_rolled);
  // As PartitionLog::open and Log::close. They also keep the WriteCache up to date.
  Result<std::shared_ptr<PartitionLog>> open_files(Options options);
  Result<void> close_files(PartitionLog& log);
  // Whether the settings and their limits let an append be acknowledged from the page cache.
  bool admits_to_cache(std::int64_t end, std::uint64_t bytes) const;
  void log_cache_loss(std::int64_t end) const;
  Result<void> apply_policies();
  // Lets retention delete up to the first hold. Records that are appended later stay until the next
  // call, so appends need none. It repeats itself while a hold keeps any record.
  void move_pin();
  // Validates and converts the request's batch. After an error `result` is the reply.
  std::optional<StoredBatch> accept(const ProduceRequest& request, ProduceResult& result) const;
  // Whether this node has the disk space for a new batch, behind `ahead` bytes of others.
  Status admit(std::size_t size, Purpose purpose, std::size_t ahead = 0) const;
  // Counts a batch that is a duplicate or in the log, and returns its reply.
  ProduceResult produced(const BatchHeader& header, std::optional<std::int64_t> duplicate_of);
  // Does nothing if the stored snapshot is current. `warn`: a failure is logged.
  void store_snapshot(bool warn = true);
  void log_orphan(std::int64_t first_offset) const;

  // These keep the counters and log the changes.
  void mark_offline(const Status& status);
  void mark_online();
  bool is_offline() const { return offline_; }
  bool is_closed() const { return closed_; }

 private:
  // As post(), for work that waits for several syncs.
  void post_in_turn(Task work);
  bool must_reopen() const;
  Result<void> configure_archive();
  bool has_retention() const { return retention_bytes_ != 0 || retention_age_.load() > Millis(0); }
  const Retention& retention() const;
  Result<void> apply_retention();
  Result<void> set_retention();
  Result<void> pin_log_start();
  std::optional<SegmentInfo> last_finished(std::int64_t end) const;
  Result<void> delete_through(const SegmentInfo& last);
  void save_times(bool closing);

  Context& context_;
  const PartitionPorts& ports_;
  const TopicPartition id_;
  const Uuid topic_id_;
  const Strand strand_;
  PartitionState state_;
  const std::shared_ptr<PartitionSpace> space_;
  const std::shared_ptr<WriteCache> cache_;
  const std::shared_ptr<PartitionFindings> findings_;
  std::atomic<std::int64_t> evicted_below_{0};
  std::atomic<std::int64_t> requested_start_{0};
  // The retention in effect; zero: no limit.
  std::atomic<std::int64_t> retention_bytes_{0};
  std::atomic<Millis> retention_age_{Millis(0)};
  std::atomic<bool> compacts_{false};
  std::atomic<bool> deletes_finished_{false};
  std::atomic<bool> expires_letters_{false};

  // For the strand.
  std::shared_ptr<const TopicSettings> settings_;
  std::shared_ptr<const TopicSettings> opened_with_;
  std::optional<Pin> pin_;  // keeps retention below the holds
  QueueUse queue_use_;
  bool pin_move_due_ = false;
  bool offline_ = false;
  bool closed_ = false;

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
