// PartitionState: what a partition shares with other threads, behind one lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "stream/base/id_budget.hpp"
#include "stream/format/stored_batch.hpp"
#include "stream/partition/partition_holds.hpp"
#include "stream/partition/partition_ports.hpp"
#include "stream/partition/partition_reader.hpp"
#include "stream/partition/producer_state.hpp"

namespace varve::inline v0::stream {

// Is woken, without a lock, when a partition's high watermark or status changes.
class Watcher {
 public:
  virtual ~Watcher() = default;
  virtual void wake() = 0;

  // An order by address would differ between runs of a simulation.
  struct OldestFirst {
    bool operator()(const std::shared_ptr<Watcher>& a,
                    const std::shared_ptr<Watcher>& b) const noexcept {
      return std::pair(a->created_, a.get()) < std::pair(b->created_, b.get());
    }
  };

 private:
  const Clock::time_point created_ = Clock::now();
};

// A local partition applies a batch when it appends it, and publishes it after a sync. A replica
// applies committed batches only, so its high watermark is always its end.
class VARVE_EXPORT PartitionState {
 public:
  PartitionState(Context& context, const TopicPartition& id, std::string folder, bool replicated);

  // On any thread.

  const std::string& folder() const { return folder_; }
  DamageWatch& damage() const { return *damage_; }
  std::int64_t end() const { return end_; }  // of the applied batches
  std::int64_t high_watermark() const { return high_watermark_; }
  std::int64_t deleted_below() const { return deleted_below_; }  // the log may hold such records
  PartitionHolds& holds() { return holds_; }
  const PartitionHolds& holds() const { return holds_; }
  bool is_watched() const { return watched_; }

  // Unless the status is success, the view has nothing else. `whole` overrides that.
  PartitionView view(bool whole) const;
  ReplicaStatus replica_status() const;
  // Whether this replica leads, but does not serve yet or has not reached `offset`.
  bool leads_short_of(std::int64_t offset) const;
  // Errc::not_leader_or_follower, as in every release, says that this replica has missed batches.
  Result<std::string> export_producers() const;
  // All holds but that of an upload, which is a named pin of the log.
  HoldList list_holds() const;
  auto read_producers(const auto& read) const {
    const std::lock_guard lock(mutex_);
    return read(producers_);
  }

  // Raises the high watermark to what `log` has synced, unless that log has been replaced. With
  // write caching, only what require_sync() has named waits for one.
  void publish(const PartitionLog& log);
  void close_idle_files() const;  // see Log::close_idle_files
  // The log has no aborted records below `offset` any more.
  void note_compacted(std::int64_t offset);
  // Aborts stay listed until a snapshot reaches the end that the log had after their removal. Later
  // snapshots, which lack them, then fit no backup of the log that still has their records.
  bool aborts_await_snapshot() const;
  // For Options::install_image. The image may lack the marker of a transaction that is open here,
  // or have aborted records that this replica had removed. So the transactions are unknown until
  // rebuild_transactions(), and the snapshot is deleted first.
  Result<void> install_image(const std::function<Result<void>()>& install);
  // Returns whether deleted_below() has risen.
  bool hide_below(std::int64_t offset);
  void watch(std::shared_ptr<Watcher> watcher);
  void unwatch(const std::shared_ptr<Watcher>& watcher);
  void wake_watchers() const;

  // On the partition's strand. Only it changes these, so it reads them without the lock.

  const Status& status() const { return replica_.status; }
  const Replication& replication() const { return replica_.replication; }
  bool leads() const { return replication().role == Replication::Role::leader; }
  std::int32_t leader_epoch() const { return leader_epoch_; }
  const std::shared_ptr<PartitionLog>& log() const { return log_; }
  PartitionArchive* archive() const { return archive_.get(); }  // once a tiered partition has a log
  const ProducerState& producers() const { return producers_; }
  std::int64_t snapshot_offset() const { return snapshot_offset_; }

  // Wakes the watchers. With success, a replica serves in the epoch of replication().
  void set_status(Status status);
  void set_replication(Replication replication, bool damaged);
  // Returns the previous log.
  std::shared_ptr<PartitionLog> replace_log(std::shared_ptr<PartitionLog> log);
  void set_caching(bool caches);
  void require_sync(std::int64_t end);   // before apply()
  void set_epochs(EpochHistory epochs);  // on a single node
  void set_archive(std::shared_ptr<PartitionArchive> archive);
  void change_producers(const auto& change) {
    const std::lock_guard lock(mutex_);
    change(producers_);
    update_charge();
  }
  // Whether the node has memory for this producer's state. No live state is evicted to make room,
  // because a retry of its last batch would then be stored again.
  Status admit_producer(ProducerId producer) const;

  // Starts over from the snapshot of `log`, which may be null. A snapshot is only a cache: if it is
  // missing, damaged or outside the log, the state is empty at the log's start. Returns the offset
  // that the log is known to have reached; if that is above its end, records are lost.
  Result<std::int64_t> restore(const PartitionLog* log);
  // Applies a batch that is in the log. The error is a violated invariant.
  Result<void> apply(const StoredBatch& batch, const std::optional<Marker>& marker,
                     const SentAfter& sent_after);
  // Applies the committed batches below `until`, or the first 16 MiB of them.
  Result<void> replay(std::int64_t until);
  // After an image, reads the transactions from the whole log. replay() and store_snapshot() do too.
  Result<void> rebuild_transactions();
  // Deletes idle producers, and aborted transactions whose records are gone.
  void expire_producers(std::int64_t idle_since_ms);
  // Takes missing sequences from another replica's state at `offset`, if that has them all.
  bool complete_from(const ProducerState& other, std::int64_t offset);

  // The invariants of the watermarks and of all producers.
  Result<void> check() const;
  // A snapshot describes committed batches only, so it syncs and publishes the others first.
  Result<void> store_snapshot();

 private:
  using Lock = std::unique_lock<std::mutex>;

  Result<void> rebuild_transactions(const Lock& no_image);

  // These require the lock.
  Result<void> finish_check(std::optional<std::string_view> rule, Lock& lock) const;
  void wake_watchers(Deferred& after) const;
  void apply_stored(const BatchView& batch);
  void skip_to(std::int64_t offset);
  void evict_producers(Deferred& after);
  void update_charge() { charge_.set(producers_.size() * producer_bytes_); }

  Context& context_;
  const std::string folder_;
  const bool replicated_;
  const std::size_t window_ =
      replicated_ ? ProducerState::replica_window : ProducerState::local_window;
  const std::shared_ptr<DamageWatch> damage_;
  const std::string topic_;
  const std::uint64_t producer_bytes_ = replicated_ ? 640 : 256;  // with a full window
  IdBudget::Charge charge_{context_.producer_budget, topic_};     // changes under `mutex_`
  std::int64_t skipped_to_ =
      0;  // for the strand: the last offset before which batches were missing

  std::mutex image_mutex_;    // keeps an image out of a replay or a snapshot; before `mutex_`
  mutable std::mutex mutex_;  // also to change the atomics
  ReplicaStatus replica_{{}, {Errc::not_leader_or_follower, "the partition is being opened"}};
  std::int32_t leader_epoch_ = 0;
  std::shared_ptr<const EpochHistory> epochs_;
  std::shared_ptr<PartitionLog> log_;
  std::shared_ptr<PartitionArchive> archive_;
  ProducerState producers_;
  PartitionHolds holds_;
  std::int64_t snapshot_offset_ = 0;
  bool caches_ = false;
  std::int64_t uncached_end_ = 0;  // from require_sync()
  std::int64_t compacted_below_ = 0;
  std::int64_t end_when_compacted_ = 0;
  bool transactions_stale_ = false;  // changes under both locks
  std::uint64_t aborted_revision_ = 0;
  std::set<std::shared_ptr<Watcher>, Watcher::OldestFirst> watchers_;
  std::atomic<bool> watched_{false};
  std::atomic<std::int64_t> end_{0};
  std::atomic<std::int64_t> high_watermark_{0};
  std::atomic<std::int64_t> deleted_below_{0};
};

}  // namespace varve::inline v0::stream
