// Appends, and the requests that wait for them.
#include "stream/partition/local_partition.hpp"

#include <algorithm>
#include <utility>

#include "stream/base/idle_turn.hpp"
#include "stream/partition/partition_space.hpp"
#include "stream/partition/transaction_checks.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

Error append_out_of_memory() {
  return {std::make_error_code(std::errc::io_error), "out of memory"};
}

}  // namespace

void LocalPartition::produce(ProduceRequest request, Done<ProduceResult> done) {
  post([this, request = std::move(request), done = std::move(done)]() mutable {
    if (request.transactional_id.empty()) return run_produce(std::move(request), std::move(done));
    join_and_produce(std::move(request), std::move(done));
  });
}

// The partition is opened first, so that an orphan of the producer does not pass for part of the
// new transaction.
void LocalPartition::join_and_produce(ProduceRequest request, Done<ProduceResult> done) {
  const auto header = parse_batch_header(request.batch);
  if (!header) return run_produce(std::move(request), std::move(done));
  const ProducerId producer = header->producer;
  if (const auto found = joining_.find(producer.id); found != joining_.end()) {
    found->second.emplace_back([this, request, done] { join_and_produce(request, done); });
    return;
  }
  if (!joins_transaction(*header)) return run_produce(std::move(request), std::move(done));
  const auto refuse = [this, done](Status why) {
    ++context().counters.batches_refused;
    done({std::move(why)});
  };
  if (Status status = ensure_online(); !status.ok()) return refuse(std::move(status));
  const auto resume = [this, producer, request, done, refuse](Errc error) {
    const auto behind = joining_.extract(producer.id);
    error == Errc::none ? run_produce(request, done) : refuse(unconfirmed_status(error));
    if (!behind) return;
    for (const Task& task : behind.mapped()) task();
  };
  ports().join_transaction(
      {{request.transactional_id, producer}, id()},
      [self = shared(), resume](Errc error) { self->post([resume, error] { resume(error); }); });
  joining_.try_emplace(producer.id);
}

void LocalPartition::run_produce(ProduceRequest request, Done<ProduceResult> done) {
  std::int64_t end = 0;
  ProduceResult result;
  if (!detail::guarded([&] {
        result.status = ensure_online();
        if (!result.status.ok() || rewinds_ != 0) return;
        if (const auto appended = append_request(request, result, end); !appended)
          result = {note_failure(appended.error())};
      }))
    result = {note_failure(append_out_of_memory())};
  if (result.status.ok() && rewinds_ != 0) {
    held_back_.emplace_back([this, request = std::move(request), done = std::move(done)]() mutable {
      run_produce(std::move(request), std::move(done));
    });
    return;
  }
  request.owner.reset();
  if (!result.status.ok()) ++context().counters.batches_refused;
  if (!result.status.ok() || end == 0) return done(std::move(result));
  auto reply = [result = std::move(result), done = std::move(done)](Status status) {
    done(status.ok() ? result : ProduceResult{std::move(status)});
  };
  flusher().when_visible(flushes_, end, std::move(reply));
}

bool LocalPartition::try_append(const ProduceRequest& request, OwnAppend& own) {
  own.attempt = context().outcomes->begin(work::appends, {id().topic, id().partition});
  bool has_run = false;
  IdleTurn turn;
  post([this, &request, &own, &has_run, &turn] {
    if (!is_ready()) return;
    has_run = true;
    Result<void> appended;
    const bool returned =
        detail::guarded([&] { appended = append_request(request, own.result, own.end); });
    if (own.end > state().high_watermark()) own.log = state().log();
    if (returned && appended) return;
    // Going offline calls the callbacks of other requests.
    own.result.status.code = Errc::storage_error;
    const auto noted = std::make_shared<std::promise<Status>>();
    turn.hand_over(
        [self = shared(), noted, cause = returned ? appended.error() : append_out_of_memory()] {
          noted->set_value(self->note_failure(cause));
        });
    own.failure = noted->get_future();
  });
  if (!has_run) own.attempt.reset();
  return has_run;
}

void LocalPartition::finish(OwnAppend& own) {
  Status& status = own.result.status;
  if (own.failure.valid()) status = own.failure.get();
  if (!status.ok())
    ++context().counters.batches_refused;
  else if (own.log)
    status = sync_own(own);
  context().outcomes->end(*own.attempt, status.code, status.message, Outcomes::Role::owner);
}

// Log::sync would also cover later appends, so threads would take turns instead of sharing a sync.
Status LocalPartition::sync_own(const OwnAppend& append) {
  const std::shared_ptr<PartitionLog>& log = append.log;
  // The logger may call exit() or destroy the Producer, whose lock a commit holds here.
  const detail::ThreadRoleScope role(detail::ThreadRole::service);
  const auto synced = log->core().wait(as_offset(append.end - 1), Ack::disk, Millis::max());
  if (synced) {
    ++context().counters.flushes;
    state().publish(*log);
    return {};
  }
  // The strand may be closing the log, which syncs it.
  on_sync_failure(log, synced.error());
  const auto settled = std::make_shared<std::promise<void>>();
  const std::future<void> turn = settled->get_future();
  post([settled] { settled->set_value(); });
  turn.wait();
  if (log->core().durable_offset() >= as_offset(append.end)) return {};
  return to_status(Error(varve::Errc::failed, synced.error().message()));
}

// The sync holds up the strand, so it is only for a partition that nobody else is writing to.
bool LocalPartition::try_commit(ProducerId producer) {
  bool is_durable = false;
  IdleTurn turn;
  post([this, producer, &is_durable, &turn] {
    if (!is_ready() || state().high_watermark() < state().end()) return;
    Result<void> appended;
    const bool returned = detail::guarded([&] {
      StoredBatch marker = make_stored_marker(producer, true, context().now_ms());
      appended = append(marker, Marker{true}, {}, /*syncs_first=*/true);
    });
    is_durable = returned && appended;
    if (is_durable) return;
    turn.hand_over([self = shared(), cause = returned ? appended.error() : append_out_of_memory()] {
      (void)self->note_failure(cause);
    });
  });
  return is_durable;
}

// Fills in `result`, which is a success so far, and sets `end` if the reply must wait until the
// records below that offset are visible. An error is one of the log, for note_failure().
Result<void> LocalPartition::append_request(const ProduceRequest& request, ProduceResult& result,
                                            std::int64_t& end) {
  const auto refuse = [&result](const Status& why) {
    result.status = why;
    return Result<void>();
  };
  auto batch = accept(request, result);
  if (!batch) return {};
  const BatchHeader& header = batch->header;
  const ProducerState::Verdict verdict = state().producers().check(header, request.sent_after);
  if (!verdict.status.ok()) return refuse(verdict.status);
  if (!verdict.duplicate_of) {
    if (!request.transactional_id.empty())
      result.status = check_transaction_start(state().producers(), header);
    if (!result.status.ok()) return {};
    // Markers use this strand too, so none can come between the check and the append.
    const Errc refused =
        header.transactional() ? ports().check_transaction(header.producer, id()) : Errc::none;
    if (refused != Errc::none) return refuse(unconfirmed_status(refused));
    if (const Status status = state().admit_producer(header.producer); !status.ok())
      return refuse(status);
    if (const Status status = admit(header.size, request.purpose); !status.ok()) {
      state().change_producers([&](auto& all) { all.add_failure(header, batch->base_time_ms); });
      return refuse(status);
    }
    VARVE_TRY(append(*batch, std::nullopt, request.sent_after));
  }
  result = produced(header, verdict.duplicate_of);
  // A committed transaction must not lose records, whatever its producer asked for.
  if (request.ack != Ack::os || header.transactional())
    end = std::min(state().end(), result.base_offset + header.count);
  return {};
}

Result<void> LocalPartition::append(StoredBatch& batch, const std::optional<Marker>& marker,
                                    const SentAfter& sent_after, bool syncs_first) {
  auto stored = state().log() ? Result<void>() : open_log(true);
  batch.header.base_offset = state().end();
  place_batch(batch.batch().data(), state().end(), 0);
  const EncodedBatch encoded = batch.encoded();
  if (stored)
    stored = state().log()->core().submit({&encoded, 1}, as_offset(state().end()), Ack::os);
  if (!stored) {
    if (marker) return stored;
    state().change_producers([&](auto& all) { all.add_failure(batch.header, batch.base_time_ms); });
    return stored;
  }
  if (syncs_first) {
    if (const auto synced = state().log()->core().sync(); !synced)
      return Error(varve::Errc::failed, synced.error().message());
    ++context().counters.flushes;
  }
  const bool caches = cache()->is_enabled();
  const std::int64_t end = batch.header.end_offset();
  if (caches && (marker || batch.header.transactional() ||
                 !admits_to_cache(end, encoded.bytes.size()) || !cache()->keeps_unsynced()))
    state().require_sync(end);
  auto applied = state().apply(batch, marker, sent_after);
  if (caches || syncs_first) state().publish(*state().log());
  if (state().high_watermark() < state().end()) flusher().appended(flushes_);
  space()->fit_segments(state().log()->core());
  return applied;
}

void LocalPartition::write_marker(const MarkerRequest& request, Done<Status> done) {
  post([this, producer = request.producer, commit = request.commit, done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    StoredBatch marker = make_stored_marker(producer, commit, context().now_ms());
    if (auto appended = append(marker, Marker{commit}); !appended)
      return done(note_failure(appended.error()));
    flusher().when_visible(flushes_, state().end(), done);
  });
}

// Opening the partition has aborted its orphans.
void LocalPartition::handle(const AbortTransaction& request, Done<Status> done) {
  post([this, request, done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    const auto found = find_abortable(state().producers(), request);
    if (!found.has_value()) return done(to_status(found.error()));
    if (!*found) return done({});
    const auto reply = [self = shared(), open = **found, done](Errc fenced) {
      done(self->state().read_producers(
          [&](const ProducerState& all) { return abort_status(all, open, fenced); }));
    };
    ports().fence_transaction({request.producer, id()}, reply);
  });
}

void LocalPartition::settle(Done<Status> done) {
  post([this, done = std::move(done)] {
    if (Status status = ensure_online(); !status.ok()) return done(std::move(status));
    flusher().when_visible(flushes_, state().end(), done);
  });
}

// The strand decides, because it may have replaced the log meanwhile.
void LocalPartition::on_sync_failure(const std::shared_ptr<PartitionLog>& log, const Error& error) {
  post([this, log, error] {
    if (log == state().log()) go_offline({varve::Errc::failed, error.message()});
  });
}

void LocalPartition::delete_below(std::int64_t offset, std::int64_t start,
                                  const Done<OffsetResult>& done) {
  if (offset <= start) return done({{}, start});
  store_snapshot(/*warn=*/false);  // a snapshot below the log's start is useless
  if (!state().log()) return done({state().status()});
  PartitionArchive* archive = state().archive();
  if (auto truncated = archive ? archive->truncate_prefix(offset) : Result<void>(); !truncated)
    return done({to_status(truncated.error())});
  Log& log = state().log()->core();
  // If the pin cannot be stored, the backup loses the records and moves to a later point in time.
  if (permitted(Deletion::truncation, holds(), offset) < offset &&
      log.pin(deletion_pin, as_offset(offset), {.expire_after = Millis(1)})) {
    state().hide_below(offset);
  } else if (auto truncated = log.truncate_prefix(as_offset(offset)); !truncated) {
    // The start may have moved, and only the erasure have failed, which the log tries again.
    const std::int64_t reached = view().start;
    state().wake_watchers();
    return done({note_failure(truncated.error()), reached > start ? reached : -1});
  }
  state().wake_watchers();
  done({{}, view().start});
}

// After a failure the records stay hidden, and the next opening tries again.
void LocalPartition::resume_deletion() {
  Log& log = state().log()->core();
  const auto pin = log.find_pin(deletion_pin).value_or(std::nullopt);
  if (!pin) return;
  const std::int64_t hidden = as_number(pin->offset);
  state().hide_below(hidden);
  const std::int64_t start = permitted(Deletion::truncation, holds(), hidden);
  if (log.truncate_prefix(as_offset(start)) && start == hidden) (void)log.unpin(deletion_pin);
}

bool LocalPartition::is_unsettled(std::int64_t offset, bool impatient) const {
  if (const Clock::time_point at = load_at_; at != never) return Clock::now() >= at;
  return impatient && offset >= state().high_watermark() && offset < state().end();
}

void LocalPartition::watch(std::shared_ptr<Watcher> watcher) {
  Partition::watch(std::move(watcher));
  flusher().hurry(flushes_);
}

}  // namespace varve::inline v0::stream
