// The calls of Log for event loops: append_async and watch.
#include <algorithm>
#include <chrono>
#include <mutex>
#include <utility>

#include "log/log_impl.hpp"
#include "read/watch.hpp"
#include "varve/detail/append/conditions.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_buffer.hpp"

namespace varve::inline v0 {

using namespace detail;

Result<void> Log::append_async(const Record& record, AppendOptions options, SubmitHandler done) {
  return append_async(std::span(&record, 1), options, std::move(done));
}

Result<void> Log::append_async(std::span<const Record> records, AppendOptions options,
                               SubmitHandler done) {
  Impl& log = *impl_;
  VARVE_TRY(log.check_writable());
  if (options.room_timeout.count() > 0)
    return Error(Errc::invalid_argument,
                 "append_async does not wait for AppendOptions::room_timeout; use Log::watch_room");
  AsyncQueue::Requests request;
  request.push_back({options.ack.value_or(log.replica ? Ack::quorum : Ack::disk),
                     options.compression ? std::optional(*options.compression) : std::nullopt,
                     std::move(done), std::chrono::steady_clock::now(), options.expected_end,
                     options.expected_epoch});
  const auto queued = log.encoder->with_measured(
      records, log.core->policies.compacts(),
      [&](const MeasuredBatch& batch) -> Result<OffsetRange> {
        if (const Compression* how = log.encoder->compression_of(options))
          VARVE_TRY(log.encoder->check_compression(*how));
        VARVE_TRY(log.enqueue(batch, request));
        return OffsetRange{};
      });
  if (queued) return {};
  log.note_refused(queued.error());
  return queued.error();
}

Result<void> Log::Impl::enqueue(const MeasuredBatch& batch, AsyncQueue::Requests& request) {
  VARVE_TRY(appender->check_open());
  const std::lock_guard controlling(async_control);
  // A task of its own, so that these appends do not wait for retention or for a manifest update.
  if (!async_writer.place && recorder.thread && !async_queue.is_closed()) {
    async_writer.place = add_task(recorder, [this]() -> Deadline {
      if (!replica && appender->flusher().member() != nullptr) {
        const bool more =
            async_queue.step([this] { write_async_appends(); },
                             [this](AsyncQueue::Requests& round) { return sync_round(round); });
        if (!async_queue.is_closed()) return next_turn_if(more);  // else there may be no next turn
      }
      run_async_appends();
      return std::nullopt;
    });
  }
  VARVE_TRY_ASSIGN(const bool is_first,
                   async_queue.add(batch, request, core->options.async_bytes_max));
  if (is_first && async_writer.place) async_writer.place->notify();
  return {};
}

void Log::Impl::run_async_appends() noexcept {
  async_queue.run([this] { write_async_appends(); },
                  [this](AsyncQueue::Requests& round) { return !replica && sync_round(round); });
}

void Log::Impl::write_async_appends() noexcept {
  if (!here()) return;
  const auto alive = in_use.lock();
  async_queue.write([this](AsyncQueue::Request& one, std::span<const Record> records) {
    if (replica) {
      Result<void> proposed = Error(std::make_error_code(std::errc::not_enough_memory));
      (void)guarded([&] { proposed = propose(one, records); });
      if (!proposed) finish_proposal(one, std::move(proposed).error());
      return;
    }
    Result<OffsetRange> range = Error(std::make_error_code(std::errc::not_enough_memory));
    AppendOptions options = one.options();
    options.ack = Ack::os;
    (void)guarded([&] { range = append(records, options); });
    async_queue.finish(one, std::move(range));
  });
}

Result<void> Log::Impl::await_replicator(Offset needed, Visible visible, const Deadline& deadline) {
  if (!here() || needed.value <= core->visible_end(visible)) return {};
  const std::uint64_t last = pending_submits.last_ticket();
  const auto lacks_submitted = [&] {
    return std::min(needed.value, pending_submits.end_through(last)) > core->visible_end(visible);
  };
  if (!async_queue.has_unfinished() && !lacks_submitted()) return {};
  if (thread_role() == ThreadRole::replicator || async_queue.writes_here())
    return Error(std::make_error_code(std::errc::resource_deadlock_would_occur),
                 "this call must wait for earlier appends, which the calling thread replicates; "
                 "make it outside the callback");
  const auto too_late = [] { return Error(Errc::timed_out, "earlier appends are not committed"); };
  if (!async_queue.await_results(deadline)) return too_late();
  // A submission that the replicator refuses wakes nobody.
  constexpr std::chrono::milliseconds recheck{5};
  for (auto end = core->visible_end(visible); lacks_submitted(); end = core->visible_end(visible)) {
    if (deadline && std::chrono::steady_clock::now() >= *deadline) return too_late();
    VARVE_TRY(wait_visible(*core, end, visible, deadline_after(recheck)));
  }
  return {};
}

// The first request that needs a sync starts one for all. Returns whether any did.
bool Log::Impl::sync_round(AsyncQueue::Requests& round) noexcept {
  bool synced = false;
  std::uint64_t durable_end = 0;
  std::chrono::steady_clock::time_point durable_at;
  for (AsyncQueue::Request& one : round) {
    if (one.ack == Ack::os || !*one.result) continue;
    synced = true;
    auto durable = keep_failure([&]() -> Result<void> {
      const std::uint64_t end = (*one.result)->end.value;
      if (end <= durable_end) return {};
      VARVE_TRY(
          report_failure(appender->flusher().wait_durable(end, std::nullopt, /*appended=*/true)));
      durable_end = core->marks.durable.load();
      durable_at = std::chrono::steady_clock::now();
      return {};
    });
    if (durable)
      core->counters.durable_append_time.add(durable_at - one.called);
    else
      async_queue.finish(one, std::move(durable).error());
  }
  if (synced) appender->flusher().tell_shared();
  return synced;
}

Result<void> Log::Impl::propose(AsyncQueue::Request& request, std::span<const Record> records) {
  if (replicator_stopped) return Errc::closed;
  if (core->room.is_log_full()) {
    note_full();
    return core->room.refusal();
  }
  VARVE_TRY(encoder->with_measured(
      records, /*needs_keys=*/false, [&](const MeasuredBatch& batch) -> Result<OffsetRange> {
        ThreadBuffer<BatchPacker> packer;
        VARVE_TRY_ASSIGN(const ReplicaEntry entry, encode_entry(*packer, batch, request.options()));
        const auto done = [this, &request](const Result<OffsetRange>& range) {
          if (!guarded([&] { finish_proposal(request, range); }))
            finish_proposal(request, Error(range.error().code()));
        };
        if (is_conditional(request.options()))
          core->options.replicator->append_if(entry, request.options(), done);
        else
          core->options.replicator->append_async(entry, request.ack, done);
        return OffsetRange{};
      }));
  return {};
}

// May run on the replicator's thread.
void Log::Impl::finish_proposal(AsyncQueue::Request& request, Result<OffsetRange> range) noexcept {
  if (!range)
    core->counters.refused.fetch_add(1, std::memory_order_relaxed);
  else if (request.ack != Ack::os)
    core->counters.durable_append_time.add(std::chrono::steady_clock::now() - request.called);
  async_queue.finish(request, std::move(range));
  const std::lock_guard controlling(async_control);
  if (async_writer.place) async_writer.place->notify();
}

// The queue is closed. Without a majority, its appends must not hold up closing for long.
void Log::Impl::stop_replicator() {
  if (replicator_stopped) return;
  // Otherwise the task writes them: Replicator::append_async may block until stop().
  if (!recorder.thread || async_queue.runs_here()) write_queued();
  (void)guarded([this] { async_queue.await_results(deadline_after(std::chrono::seconds(2))); });
  replicator_stopped = true;
  core->options.replicator->stop();
}

// The queue is closed, and the replicator has reported all results.
void Log::Impl::end_async_appends() noexcept {
  if (async_queue.writes_here()) return;  // an observer has called exit(); the task waits for it
  Helper ending;
  {
    const std::lock_guard controlling(async_control);
    std::swap(ending, async_writer);
  }
  ending.place.reset();  // waits for the task, whose handlers may take the lock
  run_async_appends();
}

Result<Watch> Log::watch(Offset offset, WatchHandler ready, Visible visible) const {
  VARVE_TRY(impl_->check_open());
  return start_watch(impl_->core, {offset.value, visible, std::nullopt, std::move(ready)});
}

Result<Watch> Log::watch_room(WatchHandler ready) const {
  VARVE_TRY(impl_->check_writable());
  return start_watch(impl_->core, {.ready = std::move(ready), .for_room = true});
}

}  // namespace varve::inline v0
