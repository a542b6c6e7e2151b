#include "async/async_appends.hpp"

#include <chrono>
#include <utility>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

AsyncAppends::AsyncAppends(LogImpl& log)
    : log_(log),
      core_(*log.core),
      shares_syncs_(!core_.replicated && log.appender->flusher().member() != nullptr),
      queue_(
          core_, log.appender->flusher(), log.queued,
          [this](Request& one, std::span<const Record> records) { write_request(one, records); }) {}

Result<void> AsyncAppends::add(const MeasuredBatch& batch, Requests& request) {
  VARVE_TRY(start_task());
  const std::lock_guard lock(adding_);
  VARVE_TRY_ASSIGN(const bool needs_run, queue_.add(batch, request));
  if (needs_run) core_.tasks.wake(Work::complete);
  return {};
}

void AsyncAppends::add_submission(OffsetRange offsets, Requests& request) noexcept {
  if (queue_.add_submission(offsets, request)) core_.tasks.wake(Work::complete);
}

Result<void> AsyncAppends::add_sync(Offset end, Requests& request) {
  VARVE_TRY_ASSIGN(const bool needs_run, queue_.add_sync(end, request));
  if (needs_run) core_.tasks.wake(Work::complete);
  return {};
}

void AsyncAppends::write() noexcept {
  const auto alive = log_.in_use.lock();
  queue_.write();
}

void AsyncAppends::write_request(Request& request, std::span<const Record> records) noexcept {
  const std::error_code no_memory = std::make_error_code(std::errc::not_enough_memory);
  if (core_.replicated) {
    Result<void> proposed = Error(no_memory);
    (void)guarded([&] { proposed = propose(request, records); });
    if (!proposed) finish_proposal(request, std::move(proposed).error());
    return;
  }
  Result<OffsetRange> range = Error(no_memory);
  AppendOptions options = request.options();
  const bool held = std::exchange(options.ack, Ack::os) != Ack::os;  // the queue syncs
  (void)guarded([&] { range = log_.append(records, options, held); });
  queue_.finish(request, std::move(range));
}

Result<void> AsyncAppends::tick() {
  // With a task, a handler that closed the log here would wait for it, and the task for this call.
  if (!core_.tasks.has_threads())
    queue_.run();
  else
    log_.write_queued();
  return {};
}

void AsyncAppends::close(CloseStep step) {
  if (step == CloseStep::refuse) return queue_.close();
  if (step == CloseStep::drain) stop_task();
  queue_.run();  // twice, because submit() is accepted until the appender closes
}

// ---- the task ----------------------------------------------------------------------------------

// A task of its own, so that acknowledgements do not wait for retention or for a manifest update.
Result<void> AsyncAppends::start_task() {
  if (has_task_.load()) return {};
  VARVE_TRY(core_.tasks.start(Work::complete, [this](Deadline& next) { next = take_turn(); }));
  has_task_.store(true);
  return {};
}

// With a journal, the task syncs in its next turn, after all other ready logs have written. The
// pool has few threads, so tasks that waited at once would keep those logs out of the shared sync.
Deadline AsyncAppends::take_turn() noexcept {
  if (shares_syncs_) {
    const bool more = queue_.step();
    // A closing log may get no next turn.
    if (!queue_.is_closed())
      return more ? Deadline(std::chrono::steady_clock::now()) : std::nullopt;
  }
  queue_.run();
  return std::nullopt;
}

void AsyncAppends::stop_task() noexcept {
  if (queue_.writes_here()) return;  // an observer has called exit(); the task waits for it
  { const std::lock_guard in_progress(adding_); }
  core_.tasks.stop(Work::complete);
}

// ---- replicas ----------------------------------------------------------------------------------

Result<void> AsyncAppends::propose(Request& request, std::span<const Record> records) {
  return log_.replica->propose(records, request.options(),
                               [this, &request](const Result<OffsetRange>& range) {
                                 if (!guarded([&] { finish_proposal(request, range); }))
                                   finish_proposal(request, Error(range.error().code()));
                               });
}

// May run on the replicator's thread.
void AsyncAppends::finish_proposal(Request& request, Result<OffsetRange> range) noexcept {
  if (!range && range.error() == Errc::no_space)
    core_.room.note_no_space(core_.marks.end.load(), 0);
  if (!range)
    core_.counters.refused.fetch_add(1, std::memory_order_relaxed);
  else if (request.ack != Ack::os)
    core_.counters.durable_append_time.add(std::chrono::steady_clock::now() - request.called);
  queue_.finish(request, std::move(range));
  core_.tasks.wake(Work::complete);
}

}  // namespace varve::inline v0::detail
