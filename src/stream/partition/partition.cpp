// Appends, flushes and what readers see.
#include "stream/partition/partition.hpp"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Partition::Partition(Context& context, const PartitionPorts& ports, TopicPartition id,
                     const Uuid& topic_id, std::shared_ptr<const TopicSettings> settings)
    : context_(context),
      ports_(ports),
      id_(std::move(id)),
      topic_id_(topic_id),
      folder_(folder_name(id_, topic_id)),
      strand_(context.executor),
      settings_(std::move(settings)) {}

std::string Partition::folder_name(const TopicPartition& id, const Uuid& topic_id) {
  // A file name has at most 255 bytes. The topic's id keeps a shortened name unique.
  return fmt::format("{:.200}-{}.{}", id.topic, id.partition, to_text(topic_id));
}

void Partition::produce(ProduceRequest request, Done<ProduceResult> done) {
  strand_.post([this, self = shared_from_this(), request = std::move(request),
                done = std::move(done)]() mutable {
    std::int64_t end = 0;
    ProduceResult result;
    if (!detail::guarded([&] { result = append_request(request, end); }))
      result = {note_failure({std::make_error_code(std::errc::io_error), "out of memory"})};
    request.owner.reset();
    if (!result.status.ok()) ++context_.counters.batches_refused;
    if (!result.status.ok() || end == 0) return done(std::move(result));
    when_visible(end, [result = std::move(result), done = std::move(done)](Status status) {
      done(status.ok() ? result : ProduceResult{std::move(status)});
    });
  });
}

// Sets `end` if the reply must wait until the records below that offset are visible.
ProduceResult Partition::append_request(const ProduceRequest& request, std::int64_t& end) {
  if (Status status = ensure_online(); !status.ok()) return {std::move(status)};
  ProduceResult result;
  BatchRules rules = settings_->rules;
  rules.allow_zstd = request.allow_zstd;
  auto batch = accept_batch(request.batch, rules, context_.now_ms(), result.record_errors);
  if (!batch) {
    result.status = to_status(batch.error());
    return result;
  }
  const BatchHeader& header = batch->header;
  const ProducerState::Verdict verdict = producers_.check(header);
  if (!verdict.status.ok()) return {verdict.status};
  if (verdict.duplicate_of) {
    ++context_.counters.batches_duplicate;
  } else {
    // Markers use this strand too, so none can come between the check and the append.
    const Errc refused =
        header.transactional() ? ports_.check_transaction(header.producer, id_) : Errc::none;
    if (refused != Errc::none)
      return {{refused, "the producer has no ongoing transaction with this partition"}};
    if (auto appended = append(*batch, std::nullopt); !appended)
      return {note_failure(appended.error())};
  }
  result.base_offset = verdict.duplicate_of.value_or(header.base_offset);
  result.log_start_offset = log_ ? log_->start_offset() : 0;
  if (archive_)
    result.log_start_offset = std::min(result.log_start_offset, archive_->start_offset());
  if (header.log_append_time()) result.log_append_time = header.max_timestamp;
  // A committed transaction must not lose records, whatever its producer asked for.
  if (request.ack != Ack::os || header.transactional())
    end = std::min(end_, result.base_offset + header.count);
  return result;
}

Result<void> Partition::append(StoredBatch& batch, std::optional<bool> marker_commit) {
  auto stored = log_ ? Result<void>() : open_log(true);
  batch.header.base_offset = end_;
  place_batch(batch.batch().data(), end_, 0);
  if (stored) stored = log_->append(batch.encoded(), end_);

  std::unique_lock lock(mutex_);
  if (!stored) {
    if (!marker_commit) producers_.add_failure(batch.header, batch.base_time_ms);
    return stored;
  }
  if (marker_commit)
    producers_.add_marker(batch.header, *marker_commit, batch.base_time_ms);
  else
    producers_.add_batch(batch.header, batch.base_time_ms);
  end_ = batch.header.end_offset();
  const bool flush_now = !watchers_.empty() && claim_flush();
  if (!flush_now && !std::exchange(flush_scheduled_, true)) {
    context_.executor.at(Clock::now() + context_.options.flush_delay, [self = shared_from_this()] {
      std::unique_lock timer_lock(self->mutex_);
      self->flush_scheduled_ = false;
      if (!self->claim_flush()) return;
      timer_lock.unlock();
      self->start_flush();
    });
  }
  lock.unlock();
  if (flush_now) start_flush();
  if (marker_commit) return {};

  const auto count = static_cast<std::uint64_t>(batch.header.count);
  records_in_ += count;
  bytes_in_ += batch.header.size;
  context_.counters.records_in += count;
  context_.counters.bytes_in += batch.header.size;
  ++context_.counters.batches_in;
  return {};
}

void Partition::write_marker(ProducerId producer, bool commit, Done<Status> done) {
  strand_.post([this, self = shared_from_this(), producer, commit, done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    StoredBatch marker = make_stored_marker(producer, commit, context_.now_ms());
    if (auto appended = append(marker, commit); !appended)
      return done(note_failure(appended.error()));
    when_visible(end_, done);
  });
}

void Partition::settle(Done<Status> done) {
  strand_.post([this, self = shared_from_this(), done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    when_visible(end_, done);
  });
}

void Partition::delete_records(std::int64_t offset, Done<OffsetResult> done) {
  settle([this, self = shared_from_this(), offset, done = std::move(done)](const Status&) {
    strand_.post([this, self, offset, done] {
      const PartitionView now = view();
      if (!now.status.ok()) return done({now.status});
      if (!settings_->deletes)
        return done({{Errc::policy_violation, "the topic's cleanup.policy lacks 'delete'"}});
      const std::int64_t start = offset == -1 ? now.high_watermark : offset;
      if (start < 0 || start > now.high_watermark) {
        return done({{Errc::offset_out_of_range,
                      fmt::format("offset {} is outside [0, {}]", offset, now.high_watermark)}});
      }
      if (start <= now.start) return done({{}, now.start});
      // A snapshot below the log's start is useless.
      (void)store_snapshot();
      if (auto truncated = archive_ ? archive_->truncate_prefix(start) : Result<void>(); !truncated)
        return done({to_status(truncated.error())});
      if (auto truncated = log_->truncate_prefix(start); !truncated)
        return done({note_failure(truncated.error())});
      done({{}, view().start});
    });
  });
}

void Partition::expire_producers() {
  strand_.post([this, self = shared_from_this()] {
    if (!log_) return;
    const std::int64_t idle_since =
        context_.now_ms() - context_.options.transactions.producer_expiration.count();
    const std::lock_guard lock(mutex_);
    producers_.expire(idle_since, log_->start_offset());
  });
}

void Partition::when_visible(std::int64_t end, Done<Status> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (!status_.ok() || end <= high_watermark_) return after.reply(done, status_);
  waiters_.emplace(end, std::move(done));
  if (claim_flush()) after.add([this] { start_flush(); });
}

// Requires the lock. After true, call start_flush() without it.
bool Partition::claim_flush() {
  return log_ && end_ > high_watermark_ && !std::exchange(flushing_, true);
}

void Partition::start_flush() {
  context_.executor.post_flush([self = shared_from_this()] { self->flush(); });
}

void Partition::flush() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<PartitionLog> log = log_;
  lock.unlock();
  const auto committed = log ? log->commit() : Result<void>();
  ++context_.counters.flushes;
  if (!committed) {
    // The strand decides, because it may have replaced the log meanwhile.
    return strand_.post([this, self = shared_from_this(), log, error = committed.error()] {
      if (log == log_) (void)note_failure({varve::Errc::failed, error.message()});
      std::unique_lock strand_lock(mutex_);
      flushing_ = false;
      if (!claim_flush()) return;
      strand_lock.unlock();
      start_flush();
    });
  }
  if (log) publish(*log);
  lock.lock();
  flushing_ = false;
  const bool wanted = !waiters_.empty() || !watchers_.empty() || !flush_scheduled_;
  if (!wanted || !claim_flush()) return;
  lock.unlock();
  start_flush();
}

// Raises the high watermark to what `log` has committed.
void Partition::publish(const PartitionLog& log) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (&log != log_.get()) return;
  const std::int64_t committed = std::min(end_, log.committed_offset());
  if (committed <= high_watermark_) return;
  high_watermark_ = committed;
  while (!waiters_.empty() && waiters_.begin()->first <= committed)
    after.reply(waiters_.extract(waiters_.begin()).mapped(), Status());
  for (const auto& watcher : watchers_) after.add([watcher] { watcher->wake(); });
}

bool Partition::is_unsettled(std::optional<std::int64_t> offset) const {
  const std::lock_guard lock(mutex_);
  if (state_ == State::offline) return Clock::now() >= retry_at_;
  return state_ == State::unloaded || (offset && *offset >= high_watermark_ && *offset < end_);
}

PartitionView Partition::view() const {
  const std::lock_guard lock(mutex_);
  if (!status_.ok() || !log_) return {status_};
  // Retention may have deleted records that are durable but not published yet.
  const std::int64_t start = log_->start_offset();
  const std::int64_t high = std::max(start, high_watermark_);
  PartitionView view{
      {}, log_, start, std::max(start, producers_.stable_offset(high)), high, std::max(high, end_)};
  view.archive = archive_;
  view.local_start = start;
  if (archive_) view.start = std::min(start, archive_->start_offset());
  return view;
}

std::vector<AbortedTransaction> Partition::aborted(std::int64_t begin, std::int64_t end) const {
  const std::lock_guard lock(mutex_);
  return producers_.aborted(begin, end);
}

PartitionDescription Partition::describe(bool with_producers) const {
  const PartitionView now = view();
  PartitionDescription description{id_, now.status};
  description.folder = folder_;
  description.records_in = records_in_;
  description.bytes_in = bytes_in_;
  description.bytes_out = bytes_out_;
  if (!now.status.ok()) return description;
  description.log_start_offset = now.start;
  description.high_watermark = now.high_watermark;
  description.last_stable_offset = now.stable;
  description.size_bytes = now.log ? now.log->size_bytes() : 0;
  const std::lock_guard lock(mutex_);
  if (with_producers) description.producers = producers_.describe();
  return description;
}

void Partition::watch(std::shared_ptr<Watcher> watcher) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  watchers_.insert(std::move(watcher));
  if (claim_flush()) after.add([this] { start_flush(); });
}

void Partition::unwatch(const std::shared_ptr<Watcher>& watcher) {
  const std::lock_guard lock(mutex_);
  watchers_.erase(watcher);
}

}  // namespace varve::inline v0::stream
