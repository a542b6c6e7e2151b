#include "stream/partition/partition_state.hpp"

#include <algorithm>
#include <utility>

#include "stream/base/invariant.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// The batches below `end` are committed, even if the log does not know that yet.
Result<ProducerState> read_transactions(const Log& log, std::int64_t end) {
  ProducerState found;
  Reader reader = log.reader(log.start_offset(), {as_offset(end), Visible::appended});
  for (;;) {
    const auto batch = reader.next_batch(batch_codec_id);
    if (!batch.has_value() && reader.next_offset() < log.start_offset())
      return read_transactions(log, end);  // retention was faster
    if (!batch.has_value()) return batch.error();
    if (!*batch) return found;
    const auto stored = view_stored(**batch);
    if (!stored || !stored->header.transactional()) continue;
    found.add(stored->header, parse_marker(stored->batch, stored->header),
              (*batch)->append_time.time_since_epoch().count(), ProducerState::replica_window);
  }
}

constexpr Millis finished_kept_for = std::chrono::minutes(15);

bool is_half_full(const IdBudget& budget) {
  return budget.used().bytes >= budget.limit().bytes / 2;
}

}  // namespace

PartitionState::PartitionState(Context& context, const TopicPartition& id, std::string folder,
                               bool replicated)
    : context_(context),
      folder_(std::move(folder)),
      replicated_(replicated),
      damage_(std::make_shared<DamageWatch>(context, id)),
      topic_(id.topic) {}

// Ids are issued in ascending order. A producer is established if it is older than one that was
// admitted, or has lived to see a second epoch.
Status PartitionState::admit_producer(ProducerId producer) const {
  if (producer.id < 0 || producers_.contains(producer.id)) return {};
  const bool is_new = producer.epoch == 0 && producer.id > producers_.newest_id();
  Deferred after;
  return context_.producer_budget->admit({topic_, producer_bytes_, is_new}, after);
}

PartitionView PartitionState::view(bool whole) const {
  const std::lock_guard lock(mutex_);
  if (!status().ok() && !(log_ && whole)) return {status()};
  if (!log_) return {.leader_epoch = leader_epoch_, .epochs = epochs_};
  const std::int64_t deleted = std::min(deleted_below(), high_watermark());
  // Retention may have deleted records that are durable but not published yet.
  const std::int64_t start = std::max(log_->start_offset(), deleted);
  const std::int64_t high = std::max(start, high_watermark());
  const std::int64_t stable = std::max(start, producers_.stable_offset(high));
  PartitionView now{status(), log_, start, stable, high, std::max(high, end()), leader_epoch_};
  now.archive = archive_;
  now.local_start = start;
  now.damage = damage_;
  now.epochs = epochs_;
  now.replicated = replicated_;
  now.aborted_revision = aborted_revision_;
  if (transactions_stale_) now.stable = start;
  if (archive_) now.start = std::min(start, std::max(archive_->start_offset(), deleted));
  return now;
}

ReplicaStatus PartitionState::replica_status() const {
  const std::lock_guard lock(mutex_);
  return replica_;
}

bool PartitionState::leads_short_of(std::int64_t offset) const {
  const std::lock_guard lock(mutex_);
  return leads() && (!status().ok() || offset > end_);
}

Result<std::string> PartitionState::export_producers() const {
  const std::lock_guard lock(mutex_);
  if (!status().ok() && !log_) return Error(Errc::broker_not_available, "the replica is not open");
  if (!status().ok() && producers_.is_partial())
    return Error(Errc::not_leader_or_follower, "the replica has missed batches");
  return producers_.encode(end_);
}

HoldList PartitionState::list_holds() const {
  using Kind = detail::HoldKind;
  const std::lock_guard lock(mutex_);
  // After an image, any record may belong to an open transaction. Rewritten batches lose their
  // producer, so compaction stays below the snapshot.
  HoldList all{{Kind::uncommitted, transactions_stale_ ? 0 : as_offset(high_watermark()).value},
               {Kind::unsaved_state, as_offset(snapshot_offset_).value}};
  if (const auto open = producers_.oldest_transaction()) {
    all.push_back({Kind::transaction, as_offset(open->first).value,
                   "producer " + std::to_string(open->second)});
  }
  holds_.append_to(all);
  return all;
}

void PartitionState::publish(const PartitionLog& log) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  std::int64_t synced = std::min(end(), as_number(log.core().durable_offset()));
  if (caches_ && synced >= uncached_end_) synced = end();
  if (&log != log_.get() || synced <= high_watermark_) return;
  high_watermark_ = synced;
  wake_watchers(after);
}

void PartitionState::close_idle_files() const {
  Lock lock(mutex_);
  const std::shared_ptr<PartitionLog> log = log_;
  lock.unlock();
  if (log) log->core().close_idle_files();
}

void PartitionState::note_compacted(std::int64_t offset) {
  const std::lock_guard lock(mutex_);
  if (!log_ || offset == compacted_below_) return;
  compacted_below_ = offset;
  end_when_compacted_ = log_->end_offset();
}

bool PartitionState::aborts_await_snapshot() const {
  const std::lock_guard lock(mutex_);
  return compacted_below_ > 0 && producers_.aborted_count() > 0 &&
         snapshot_offset_ < end_when_compacted_;
}

// A job with a new transactional id for each checkpoint leaves a state in each partition every
// time. Eviction begins early, because the states that a restart loads stay until they expire.
void PartitionState::evict_producers(Deferred& after) {
  if (!is_half_full(*context_.producer_budget)) return;
  const auto count = static_cast<std::int64_t>(
      producers_.evict_finished(context_.expiry_ms() - finished_kept_for.count()));
  if (count == 0) return;
  update_charge();
  after.add([this, count] {
    context_.log(LogLevel::info, "producers_evicted", {{"folder", folder_}, {"count", count}});
  });
}

void PartitionState::expire_producers(std::int64_t idle_since_ms) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  const std::size_t known = producers_.size();
  const std::int64_t start = log_->start_offset();
  const std::size_t before = producers_.aborted_count();
  const std::int64_t removed = snapshot_offset_ >= end_when_compacted_ ? compacted_below_ : 0;
  producers_.expire(idle_since_ms, std::max(start, removed));
  update_charge();
  if (removed > start && producers_.aborted_count() < before) ++aborted_revision_;
  const auto count = static_cast<std::int64_t>(known - producers_.size());
  evict_producers(after);
  if (count == 0) return;
  after.add([this, count] {
    context_.log(LogLevel::info, "producers_expired", {{"folder", folder_}, {"count", count}});
  });
}

Result<void> PartitionState::install_image(const std::function<Result<void>()>& install) {
  const std::lock_guard installing(image_mutex_);
  VARVE_TRY(remove_producer_snapshot(*context_.volume, folder_));
  Lock lock(mutex_);
  transactions_stale_ = true;
  compacted_below_ = 0;
  ++aborted_revision_;
  lock.unlock();
  return install();
}

Result<void> PartitionState::rebuild_transactions() {
  return rebuild_transactions(Lock(image_mutex_));
}

Result<void> PartitionState::rebuild_transactions(const Lock& /*no_image*/) {
  if (!transactions_stale_) return {};
  VARVE_TRY_ASSIGN(const ProducerState found, read_transactions(log_->core(), end_));
  const std::lock_guard lock(mutex_);
  producers_.take_transactions(found);
  if (end_ > log_->end_offset()) {
    producers_ = {};
    skip_to(log_->start_offset());
  }
  snapshot_offset_ = 0;
  transactions_stale_ = false;
  return {};
}

bool PartitionState::hide_below(std::int64_t offset) {
  const std::lock_guard lock(mutex_);
  return deleted_below_.exchange(std::max(deleted_below(), offset)) < offset;
}

void PartitionState::watch(std::shared_ptr<Watcher> watcher) {
  const std::lock_guard lock(mutex_);
  watchers_.insert(std::move(watcher));
  watched_ = true;
}

void PartitionState::unwatch(const std::shared_ptr<Watcher>& watcher) {
  const std::lock_guard lock(mutex_);
  watchers_.erase(watcher);
  watched_ = !watchers_.empty();
}

void PartitionState::wake_watchers() const {
  Deferred after;
  const std::lock_guard lock(mutex_);
  wake_watchers(after);
}

void PartitionState::wake_watchers(Deferred& after) const {
  for (const auto& watcher : watchers_) after.add([watcher] { watcher->wake(); });
}

void PartitionState::set_status(Status status) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (status.ok() && replicated_)
    leader_epoch_ = static_cast<std::int32_t>(replication().epoch.value);
  replica_.status = std::move(status);
  wake_watchers(after);
}

void PartitionState::set_replication(Replication replication, bool damaged) {
  const std::lock_guard lock(mutex_);
  replica_.replication = std::move(replication);
  replica_.damaged = damaged;
}

std::shared_ptr<PartitionLog> PartitionState::replace_log(std::shared_ptr<PartitionLog> log) {
  const std::lock_guard lock(mutex_);
  return std::exchange(log_, std::move(log));
}

void PartitionState::set_caching(bool caches) {
  const std::lock_guard lock(mutex_);
  caches_ = caches;
  uncached_end_ = 0;
}

void PartitionState::require_sync(std::int64_t end) {
  const std::lock_guard lock(mutex_);
  uncached_end_ = end;
}

void PartitionState::set_epochs(EpochHistory epochs) {
  const std::lock_guard lock(mutex_);
  epochs_ = std::make_shared<const EpochHistory>(std::move(epochs));
  leader_epoch_ = epochs_->current();
}

void PartitionState::set_archive(std::shared_ptr<PartitionArchive> archive) {
  const std::lock_guard lock(mutex_);
  archive_ = std::move(archive);
}

Result<std::int64_t> PartitionState::restore(const PartitionLog* log) {
  const std::lock_guard no_image(image_mutex_);
  const std::int64_t start = log ? log->start_offset() : 0;
  std::int64_t offset = 0;
  std::optional<ProducerState> stored;
  if (log) {
    const auto snapshot = read_producer_snapshot(*context_.volume, folder_);
    if (snapshot) stored = ProducerState::decode(*snapshot, offset);
    if (!stored) offset = 0;
    if (offset < start || offset > log->end_offset()) stored.reset();
    // It would look valid once the log has grown to its offset.
    if (!stored && (snapshot || !detail::is_missing(snapshot.error())))
      VARVE_TRY(remove_producer_snapshot(*context_.volume, folder_));
  }
  const std::lock_guard lock(mutex_);
  end_ = high_watermark_ = snapshot_offset_ = stored ? offset : start;
  compacted_below_ = 0;
  ++aborted_revision_;
  producers_ = {};
  if (start > 0) producers_.reset_sequences();
  if (stored) producers_ = *std::move(stored);
  // The snapshot does not say where its gap ends.
  skipped_to_ = producers_.is_partial() ? end() : 0;
  // The snapshot does not say which of its commits are recent.
  if (producers_.has_coordinator_epochs()) holds_.add_commit(start);
  update_charge();
  return offset;
}

Result<void> PartitionState::apply(const StoredBatch& batch, const std::optional<Marker>& marker,
                                   const SentAfter& sent_after) {
  const BatchHeader& header = batch.header;
  Lock lock(mutex_);
  if (header.base_offset != end_)
    return finish_check("each batch begins where the last ends", lock);
  if (log_) {
    log_->times().add({header.base_offset, header.end_offset(),
                       marker ? INT64_MAX : batch.min_timestamp,
                       marker ? INT64_MIN : header.max_timestamp, header.size});
  }
  if (marker && marker->commit) holds_.add_commit(producers_.stable_offset(end_));
  producers_.add(header, marker, batch.base_time_ms, window_);
  producers_.note_sender(header.producer.id, sent_after);
  update_charge();
  end_ = header.end_offset();
  if (replicated_) high_watermark_ = header.end_offset();
  return finish_check(producers_.violation(end_, header.producer.id), lock);
}

Result<void> PartitionState::replay(std::int64_t until) {
  constexpr std::size_t turn_bytes = 16u << 20;  // then other work gets the thread
  const Lock no_image(image_mutex_);
  VARVE_TRY(rebuild_transactions(no_image));
  if (const std::int64_t start = log_->start_offset(); end_ < start) {
    // The log was reset. Transactions that were open may have ended in the part that is gone, and
    // those with records in the rest are found again.
    const std::lock_guard lock(mutex_);
    producers_ = {};
    skip_to(start);
  }
  if (end_ >= until) return {};
  std::size_t size = 0;
  std::int64_t resume = end_;
  Timestamp oldest = Timestamp::max();
  const auto visit = [&](const BatchView& batch) -> Result<bool> {
    const std::lock_guard lock(mutex_);
    apply_stored(batch);
    oldest = std::min(oldest, batch.append_time);
    size += batch.encoded ? batch.encoded->bytes.size() : 4096;
    return size < turn_bytes;
  };
  auto read = log_->read(end_, until, visit, &resume);
  // Old batches bring back producers that were deleted long ago, which would lock out new ones.
  if (is_half_full(*context_.producer_budget)) {
    const Millis expiration = context_.deletion.producer_expiration();
    if (oldest <= context_.expiry_time() - std::min(expiration, finished_kept_for))
      expire_producers(context_.expiry_ms() - expiration.count());
  }
  const std::lock_guard lock(mutex_);
  if (read && size < turn_bytes && end_ < until) {  // removed by compaction
    if (replicated_) skip_to(until);
    end_ = high_watermark_ = until;
  }
  if (read || end_ < log_->start_offset()) return {};
  // No other replica can repair it. Fetches report the damage, and the rest stays usable.
  const bool alone = !replicated_ || replication().members.size() == 1;
  if (read.error() != varve::Errc::corrupt || !alone || resume <= end_) return read;
  skip_to(std::min(resume, until));
  return {};
}

// If compaction has removed or rewritten batches, their producers are unknown.
void PartitionState::apply_stored(const BatchView& batch) {
  const auto stored = view_stored(batch);
  if (!stored || stored->header.base_offset > end_) skip_to(as_number(batch.offsets.end));
  if (stored && stored->header.compacted()) return skip_to(as_number(batch.offsets.end));
  end_ = high_watermark_ = as_number(batch.offsets.end);
  if (!stored) return;
  const auto marker = parse_marker(stored->batch, stored->header);
  if (marker && marker->commit)
    holds_.add_commit(producers_.stable_offset(stored->header.base_offset));
  producers_.add(stored->header, marker, batch.append_time.time_since_epoch().count(), window_);
  update_charge();
}

void PartitionState::skip_to(std::int64_t offset) {
  producers_.reset_sequences();
  end_ = high_watermark_ = skipped_to_ = offset;
  update_charge();
}

bool PartitionState::complete_from(const ProducerState& other, std::int64_t offset) {
  if (offset < skipped_to_) return false;  // batches after it are missing too
  const std::lock_guard lock(mutex_);
  producers_.complete_from(other, offset);
  update_charge();
  snapshot_offset_ = std::min(snapshot_offset_, end() - 1);  // the stored one is out of date
  return true;
}

Result<void> PartitionState::check() const {
  Lock lock(mutex_);
  return finish_check(producers_.violation(end_), lock);
}

// `rule` is one that is known to be violated. Releases the lock.
Result<void> PartitionState::finish_check(std::optional<std::string_view> rule, Lock& lock) const {
  if (high_watermark_ > end_) rule = "the high watermark is not beyond the applied batches";
  // A follower's log may be in the middle of a reset.
  if (status().ok() && log_ && end_ > log_->end_offset())
    rule = "the log holds all applied batches";
  lock.unlock();
  return check_invariant(context_, folder_, !rule, rule.value_or(""));
}

// A replica need not sync: a snapshot beyond the end of its log is discarded when it is loaded.
// With write caching that would be common, and each time the whole log would be replayed.
Result<void> PartitionState::store_snapshot() {
  if (high_watermark_ < end_ || caches_) {
    VARVE_TRY(log_->core().sync());
    publish(*log_);
  }
  const Lock no_image(image_mutex_);
  VARVE_TRY(rebuild_transactions(no_image));
  VARVE_TRY(store_producer_snapshot(*context_.volume, folder_, producers_.encode(end_)));
  const std::lock_guard lock(mutex_);
  snapshot_offset_ = end_;
  return {};
}

}  // namespace varve::inline v0::stream
