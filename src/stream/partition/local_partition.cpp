// Appends and flushes.
#include "stream/partition/local_partition.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {

void LocalPartition::produce(ProduceRequest request, Done<ProduceResult> done) {
  strand_.post(
      [this, self = shared(), request = std::move(request), done = std::move(done)]() mutable {
        run_produce(std::move(request), std::move(done));
      });
}

void LocalPartition::run_produce(ProduceRequest request, Done<ProduceResult> done) {
  std::int64_t end = 0;
  ProduceResult result;
  if (!detail::guarded([&] {
        result.status = ensure_online();
        if (result.status.ok() && rewinds_ == 0) result = append_request(request, end);
      }))
    result = {note_failure({std::make_error_code(std::errc::io_error), "out of memory"})};
  if (result.status.ok() && rewinds_ != 0) {
    held_back_.emplace_back([this, request = std::move(request), done = std::move(done)]() mutable {
      run_produce(std::move(request), std::move(done));
    });
    return;
  }
  request.owner.reset();
  if (!result.status.ok()) ++context_.counters.batches_refused;
  if (!result.status.ok() || end == 0) return done(std::move(result));
  when_visible(end, [result = std::move(result), done = std::move(done)](Status status) {
    done(status.ok() ? result : ProduceResult{std::move(status)});
  });
}

// Sets `end` if the reply must wait until the records below that offset are visible.
ProduceResult LocalPartition::append_request(const ProduceRequest& request, std::int64_t& end) {
  ProduceResult result;
  auto batch = accept(request, result);
  if (!batch) return result;
  const BatchHeader& header = batch->header;
  const ProducerState::Verdict verdict = producers_.check(header, request.sent_after);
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
    if (request.sent_after) {
      const std::lock_guard lock(mutex_);
      producers_.note_sender(header.producer.id, request.sent_after);
    }
  }
  result = produced(header, verdict.duplicate_of.value_or(header.base_offset));
  // A committed transaction must not lose records, whatever its producer asked for.
  if (request.ack != Ack::os || header.transactional())
    end = std::min(end_, result.base_offset + header.count);
  return result;
}

Result<void> LocalPartition::append(StoredBatch& batch, std::optional<bool> marker_commit) {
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
    producers_.add_marker(batch.header, {*marker_commit}, batch.base_time_ms);
  else
    producers_.add_batch(batch.header, batch.base_time_ms);
  end_ = batch.header.end_offset();
  const bool flush_now = !watchers_.empty() && claim_flush();
  if (!flush_now && !std::exchange(flush_scheduled_, true)) {
    context_.executor.at(Clock::now() + context_.options.flush_delay, [self = shared()] {
      std::unique_lock timer_lock(self->mutex_);
      self->flush_scheduled_ = false;
      if (!self->claim_flush()) return;
      timer_lock.unlock();
      self->start_flush();
    });
  }
  lock.unlock();
  if (flush_now) start_flush();
  if (!marker_commit) count_append(batch.header);
  return check_state(batch.header.producer.id);
}

void LocalPartition::write_marker(const MarkerRequest& request, Done<Status> done) {
  strand_.post([this, self = shared(), producer = request.producer, commit = request.commit,
                done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    StoredBatch marker = make_stored_marker(producer, commit, context_.now_ms());
    if (auto appended = append(marker, commit); !appended)
      return done(note_failure(appended.error()));
    when_visible(end_, done);
  });
}

void LocalPartition::settle(Done<Status> done) {
  strand_.post([this, self = shared(), done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    when_visible(end_, done);
  });
}

void LocalPartition::handle(const DeleteRecords& request, Done<OffsetResult> done) {
  settle([this, self = shared(), offset = request.offset, done = std::move(done)](const Status&) {
    strand_.post([this, self, offset, done] {
      const PartitionView now = view();
      const OffsetResult wanted = check_deletion(now, offset);
      if (!wanted.status.ok()) return done(wanted);
      const std::int64_t start = wanted.offset;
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

void LocalPartition::when_visible(std::int64_t end, Done<Status> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (!status_.ok() || end <= high_watermark_) return after.reply(done, status_);
  waiters_.emplace(end, std::move(done));
  if (claim_flush()) after.add([this] { start_flush(); });
}

// Requires the lock. After true, call start_flush() without it.
bool LocalPartition::claim_flush() {
  return log_ && end_ > high_watermark_ && !std::exchange(flushing_, true);
}

void LocalPartition::start_flush() {
  ports_.flusher->start([self = shared()] { self->flush(); });
}

void LocalPartition::flush() {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<PartitionLog> log = log_;
  lock.unlock();
  const auto committed = log ? log->commit() : Result<void>();
  ++context_.counters.flushes;
  if (!committed) {
    // The strand decides, because it may have replaced the log meanwhile.
    return strand_.post([this, self = shared(), log, error = committed.error()] {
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
void LocalPartition::publish(const PartitionLog& log) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (&log != log_.get()) return;
  const std::int64_t committed = std::min(end_, log.committed_offset());
  if (committed <= high_watermark_) return;
  high_watermark_ = committed;
  while (!waiters_.empty() && waiters_.begin()->first <= committed)
    after.reply(waiters_.extract(waiters_.begin()).mapped(), Status());
  wake_watchers(after);
}

bool LocalPartition::is_unsettled(std::int64_t offset, bool impatient) const {
  const std::lock_guard lock(mutex_);
  if (state_ == State::offline) return Clock::now() >= retry_at_;
  return state_ == State::unloaded || (impatient && offset >= high_watermark_ && offset < end_);
}

void LocalPartition::watch(std::shared_ptr<Watcher> watcher) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  watchers_.insert(std::move(watcher));
  if (claim_flush()) after.add([this] { start_flush(); });
}

}  // namespace varve::inline v0::stream
