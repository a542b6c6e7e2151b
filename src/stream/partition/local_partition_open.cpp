// Opening, reconfiguring and closing a partition. All of it runs on the partition's strand.
#include <utility>

#include "stream/base/missing_folder.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

// Has a snapshot stored after each roll, which bounds the replay after a crash to one segment.
class LocalPartition::Rolls final : public Observer {
 public:
  explicit Rolls(std::weak_ptr<LocalPartition> partition) : partition_(std::move(partition)) {}

  void on_rolled(const SegmentInfo& /*sealed*/) override {
    auto self = partition_.lock();
    if (!self || self->snapshot_due_.exchange(true)) return;
    self->strand_.post([self] {
      self->snapshot_due_ = false;
      if (auto stored = self->store_snapshot(); !stored) self->log_snapshot_failure(stored.error());
    });
  }

 private:
  std::weak_ptr<LocalPartition> partition_;
};

Status LocalPartition::ensure_online() {
  if (state_ == State::unloaded || (state_ == State::offline && Clock::now() >= retry_at_)) {
    if (context_.closed) return closed_status();
    if (auto loaded = load(); !loaded) {
      // A full disk does not take an open partition offline, but this one is not open.
      const bool damaged = loaded.error() == varve::Errc::corrupt;
      (void)note_failure({damaged ? varve::Errc::corrupt : varve::Errc::failed,
                          damaged ? loaded.error().context() : loaded.error().message()});
    }
  }
  return status_;
}

Result<void> LocalPartition::load() {
  VARVE_TRY(open_log(false));
  RecoveredProducers recovered;
  auto loss = RewindOffsets::Loss::possible;
  if (log_) {
    VARVE_TRY(log_->commit());  // after a kill, the last records may be in the page cache only
    VARVE_TRY_ASSIGN(recovered, recover_producers(*context_.volume, folder_, *log_));
    if (recovered.known_end > log_->end_offset()) {
      loss = RewindOffsets::Loss::certain;
      context_.log(LogLevel::error, "partition_truncated",
                   {{"folder", folder_},
                    {"end_offset", log_->end_offset()},
                    {"previous_end_offset", recovered.known_end}});
    }
  } else {
    VARVE_TRY_ASSIGN(const bool had_log, has_producer_snapshot(*context_.volume, folder_));
    if (had_log) VARVE_TRY(require_folder(*context_.volume, folder_));
  }
  {
    const std::lock_guard lock(mutex_);
    producers_ = std::move(recovered.state);
    if (state_ == State::offline) producers_.distrust_earlier_requests();
    snapshot_offset_ = recovered.snapshot_offset;
    end_ = high_watermark_ = log_ ? log_->end_offset() : 0;
  }
  VARVE_TRY(check_state());
  VARVE_TRY(abort_orphans());
  VARVE_TRY(apply_policies());
  rewind_offsets(loss);
  if (state_ == State::offline) log_online();
  {
    const std::lock_guard lock(mutex_);
    state_ = State::online;
    status_ = {};
  }
  (void)store_snapshot();  // lets compaction proceed; without it, the next start replays more
  return {};
}

// An existing log starts without retention and compaction, which must not run during the replay.
Result<void> LocalPartition::open_log(bool create) {
  PartitionLogSpec spec = log_spec();
  spec.options.create = create;
  spec.options.observer = std::make_shared<Rolls>(shared());
  if (ports_.tiering) VARVE_TRY(ports_.tiering->replace_lost_log(folder_));
  VARVE_TRY_ASSIGN(auto log, open_local_log(*context_.volume, std::move(spec)));
  {
    const std::lock_guard lock(mutex_);
    log_.swap(log);
  }
  // An empty snapshot lets load() notice if the new folder disappears. After a failure, the next
  // snapshot does.
  if (create && end_ == 0)
    (void)store_producer_snapshot(*context_.volume, folder_, ProducerState().encode(0));
  return create ? apply_policies() : Result<void>();
}

// A transaction that no coordinator knows would block read-committed consumers forever. That takes
// damage, or folders restored from different backups.
Result<void> LocalPartition::abort_orphans() {
  for (const ProducerDescription& one : producers_.describe()) {
    if (one.transaction_first_offset < 0 || ports_.owes_marker(one.producer.id, id_)) continue;
    log_orphan(one.transaction_first_offset);
    StoredBatch marker = make_stored_marker(one.producer, false, context_.now_ms());
    VARVE_TRY(append(marker, false));
  }
  return {};
}

// The folder may have been emptied, salvaged or restored. Once new records reach a group's offset,
// nothing shows that it is from the lost ones.
void LocalPartition::rewind_offsets(RewindOffsets::Loss loss) {
  if (!ports_.rewind_offsets) return;
  ++rewinds_;
  ports_.rewind_offsets({id_, topic_id_, end_, loss}, [self = shared()](Status status) {
    self->strand_.post([self, status = std::move(status)] {
      if (!status.ok()) {
        self->go_offline(
            {varve::Errc::failed, "rewinding the offsets of groups: " + status.message});
      }
      --self->rewinds_;
      for (const Task& task : std::exchange(self->held_back_, {})) task();
    });
  });
}

Result<void> LocalPartition::store_snapshot() {
  if (state_ != State::online || !log_ || snapshot_offset_ == end_) return {};
  if (auto checked = check_state(); !checked) return note_failure(checked.error()).error();
  VARVE_TRY(log_->commit());
  publish(*log_);
  VARVE_TRY(store_producer_snapshot(*context_.volume, folder_, producers_.encode(end_)));
  const std::lock_guard lock(mutex_);
  snapshot_offset_ = end_;
  return {};
}

void LocalPartition::configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done) {
  strand_.post([this, self = shared(), settings = std::move(settings), done = std::move(done)] {
    const auto old = std::exchange(settings_, settings);
    if (state_ != State::online || !log_) return done({});
    const bool same_segments =
        old->segment_bytes == settings->segment_bytes && old->segment_age == settings->segment_age;
    const auto applied = same_segments ? apply_policies() : reopen();
    done(applied ? Status() : note_failure({varve::Errc::failed, applied.error().message()}));
  });
}

// Readers see the closed log meanwhile, and find no new batches in it.
Result<void> LocalPartition::reopen() {
  VARVE_TRY(log_->close());
  publish(*log_);
  VARVE_TRY(open_log(true));
  Deferred after;
  const std::lock_guard lock(mutex_);
  wake_watchers(after);
  return {};
}

// Returns the status for the request that met `error`. Takes the partition offline unless the error
// has changed nothing.
Status LocalPartition::note_failure(const Error& error) {
  if (error == varve::Errc::batch_too_large) return {Errc::message_too_large, error.context()};
  Status status = to_status(error);
  ++context_.counters.storage_errors;
  if (detail::is_transient(error) || state_ == State::closed) return status;
  if (state_ != State::offline) log_offline(status);
  {
    const std::lock_guard lock(mutex_);
    // Each attempt scans the end of the log, and damage needs an operator.
    retry_at_ = Clock::now() + std::chrono::seconds(error == varve::Errc::corrupt ? 10 : 1);
  }
  (void)shut_down(State::offline, status);
  return status;
}

void LocalPartition::close(Status reason, Done<Status> done) {
  strand_.post([this, self = shared(), reason = std::move(reason), done = std::move(done)] {
    if (reason.code == Errc::broker_not_available) (void)store_snapshot();
    if (state_ == State::offline) --context_.counters.partitions_offline;
    if (archive_) archive_->detach();
    const auto closed = shut_down(State::closed, reason);
    done(closed ? Status() : to_status(closed.error()));
  });
}

Result<void> LocalPartition::shut_down(State state, Status reason) {
  const std::shared_ptr<PartitionLog> log = log_;
  auto closed = log ? log->close() : Result<void>();
  if (log && closed) publish(*log);
  Deferred after;
  const std::lock_guard lock(mutex_);
  state_ = state;
  status_ = std::move(reason);
  log_.reset();
  for (auto& [end, waiter] : waiters_) after.reply(waiter, status_);
  waiters_.clear();
  wake_watchers(after);
  return closed;
}

}  // namespace varve::inline v0::stream
