// Opening, reconfiguring and closing a partition. All of it runs on the partition's strand.
#include <algorithm>
#include <utility>

#include "stream/base/missing_folder.hpp"
#include "stream/partition/partition.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {

// Has a snapshot stored after each roll, which bounds the replay after a crash to one segment.
class Partition::Rolls final : public Observer {
 public:
  explicit Rolls(std::weak_ptr<Partition> partition) : partition_(std::move(partition)) {}

  void on_rolled(const SegmentInfo& /*sealed*/) override {
    auto self = partition_.lock();
    if (!self || self->snapshot_due_.exchange(true)) return;
    self->strand_.post([self] {
      self->snapshot_due_ = false;
      if (auto stored = self->store_snapshot(); !stored) {
        self->context_.log(LogLevel::warn, "producer_snapshot_failed",
                           {{"folder", self->folder_}, {"error", stored.error().message()}});
      }
    });
  }

 private:
  std::weak_ptr<Partition> partition_;
};

Status Partition::ensure_online() {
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

Result<void> Partition::load() {
  VARVE_TRY(open_log(false));
  RecoveredProducers recovered;
  if (log_) {
    VARVE_TRY(log_->commit());  // after a kill, the last records may be in the page cache only
    VARVE_TRY_ASSIGN(recovered, recover_producers(*context_.volume, folder_, *log_));
    if (recovered.known_end > log_->end_offset()) {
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
    snapshot_offset_ = recovered.snapshot_offset;
    end_ = high_watermark_ = log_ ? log_->end_offset() : 0;
  }
  VARVE_TRY(abort_orphans());
  VARVE_TRY(apply_policies());
  if (state_ == State::offline) {
    --context_.counters.partitions_offline;
    context_.log(LogLevel::info, "partition_online",
                 {{"topic", id_.topic}, {"partition", std::int64_t{id_.partition}}});
  }
  {
    const std::lock_guard lock(mutex_);
    state_ = State::online;
    status_ = {};
  }
  (void)store_snapshot();  // lets compaction proceed; without it, the next start replays more
  return {};
}

// An existing log starts without retention and compaction, which must not run during the replay.
Result<void> Partition::open_log(bool create) {
  PartitionLogSpec spec{id_, topic_id_, folder_};
  Options& options = spec.options;
  options.create = create;
  options.segment_bytes = settings_->segment_bytes;
  options.batch_bytes_max = settings_->segment_bytes - TopicSettings::segment_overhead_bytes;
  options.segment_age = settings_->segment_age;
  options.reserve_bytes = 16u << 10;
  options.codecs = compress::all_codecs();
  options.codecs.push_back(batch_codec());
  options.observer = std::make_shared<Rolls>(weak_from_this());
  options.logger = context_.options.logger;
  options.environment = context_.options.environment;
  VARVE_TRY_ASSIGN(auto log, ports_.open_log(*context_.volume, std::move(spec)));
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

Result<void> Partition::apply_policies() {
  if (!log_) return {};
  if (settings_->tiered) return apply_tiering();
  std::optional<Compaction> compaction = settings_->compaction;
  if (compaction) {
    // The hooks may use `this`, because the log is closed before the partition is destroyed.
    // Rewritten batches lose their producer, so compaction also stays below the snapshot.
    compaction->limit = [this] {
      const std::lock_guard lock(mutex_);
      const std::int64_t limit =
          producers_.stable_offset(std::min(snapshot_offset_, high_watermark_));
      return Offset{static_cast<std::uint64_t>(limit)};
    };
    compaction->discard = [this](const BatchView& view) {
      const auto stored = view_stored(view);
      if (!stored || !stored->header.transactional() || stored->header.control()) return false;
      const std::lock_guard lock(mutex_);
      return producers_.is_aborted(stored->header.producer.id, stored->header.base_offset);
    };
  }
  return log_->set_policies(settings_->retention, compaction);
}

// Readers must know the archive before local retention deletes anything.
Result<void> Partition::apply_tiering() {
  if (!archive_) {
    VARVE_TRY_ASSIGN(auto archive, ports_.tiering->attach(weak_from_this(), folder_));
    VARVE_TRY(archive->configure(*log_, settings_->retention));
    const std::lock_guard lock(mutex_);
    archive_ = std::move(archive);
  } else {
    VARVE_TRY(archive_->configure(*log_, settings_->retention));
  }
  return log_->set_policies(settings_->local_retention, std::nullopt);
}

// A transaction that no coordinator knows would block read-committed consumers forever. That takes
// damage, or folders restored from different backups.
Result<void> Partition::abort_orphans() {
  for (const ProducerDescription& one : producers_.describe()) {
    if (one.transaction_first_offset < 0 || ports_.owes_marker(one.producer.id, id_)) continue;
    context_.log(LogLevel::warn, "orphan_transaction_aborted",
                 {{"topic", id_.topic},
                  {"partition", std::int64_t{id_.partition}},
                  {"first_offset", one.transaction_first_offset}});
    StoredBatch marker = make_stored_marker(one.producer, false, context_.now_ms());
    VARVE_TRY(append(marker, false));
  }
  return {};
}

Result<void> Partition::store_snapshot() {
  if (state_ != State::online || !log_ || snapshot_offset_ == end_) return {};
  VARVE_TRY(log_->commit());
  publish(*log_);
  VARVE_TRY(store_producer_snapshot(*context_.volume, folder_, producers_.encode(end_)));
  const std::lock_guard lock(mutex_);
  snapshot_offset_ = end_;
  return {};
}

void Partition::configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done) {
  strand_.post([this, self = shared_from_this(), settings = std::move(settings),
                done = std::move(done)] {
    const auto old = std::exchange(settings_, settings);
    if (state_ != State::online || !log_) return done({});
    const bool same_segments =
        old->segment_bytes == settings->segment_bytes && old->segment_age == settings->segment_age;
    const auto applied = same_segments ? apply_policies() : reopen();
    done(applied ? Status() : note_failure({varve::Errc::failed, applied.error().message()}));
  });
}

// Readers see the closed log meanwhile, and find no new batches in it.
Result<void> Partition::reopen() {
  VARVE_TRY(log_->close());
  publish(*log_);
  VARVE_TRY(open_log(true));
  Deferred after;
  const std::lock_guard lock(mutex_);
  for (const auto& watcher : watchers_) after.add([watcher] { watcher->wake(); });
  return {};
}

// Returns the status for the request that met `error`. Takes the partition offline unless the error
// has changed nothing.
Status Partition::note_failure(const Error& error) {
  if (error == varve::Errc::batch_too_large) return {Errc::message_too_large, error.context()};
  Status status = to_status(error);
  ++context_.counters.storage_errors;
  if (detail::is_transient(error) || state_ == State::closed) return status;
  if (state_ != State::offline) {
    ++context_.counters.partitions_offline;
    context_.log(LogLevel::error, "partition_offline",
                 {{"topic", id_.topic},
                  {"partition", std::int64_t{id_.partition}},
                  {"error", status.message}});
  }
  {
    const std::lock_guard lock(mutex_);
    // Each attempt scans the end of the log, and damage needs an operator.
    retry_at_ = Clock::now() + std::chrono::seconds(error == varve::Errc::corrupt ? 10 : 1);
  }
  (void)shut_down(State::offline, status);
  return status;
}

void Partition::close(Status reason, Done<Status> done) {
  strand_.post(
      [this, self = shared_from_this(), reason = std::move(reason), done = std::move(done)] {
        if (reason.code == Errc::broker_not_available) (void)store_snapshot();
        if (state_ == State::offline) --context_.counters.partitions_offline;
        if (archive_) archive_->detach();
        const auto closed = shut_down(State::closed, reason);
        done(closed ? Status() : to_status(closed.error()));
      });
}

Result<void> Partition::shut_down(State state, Status reason) {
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
  for (const auto& watcher : watchers_) after.add([watcher] { watcher->wake(); });
  return closed;
}

}  // namespace varve::inline v0::stream
