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
          [this](Request& one, std::span<const Record> records) { write_request(one, records); }) {
  // A task of its own, so that acknowledgements do not wait for retention or for a manifest update.
  core_.tasks.add(Work::complete, [this](Deadline& next) { next = take_turn(); });
}

Result<void> AsyncAppends::start() {
  if (is_started_.load()) return {};
  VARVE_TRY(core_.tasks.start(Work::complete));
  is_started_.store(true);
  return {};
}

void AsyncAppends::write() noexcept {
  const auto alive = log_.in_use.lock();
  queue_.write();
}

void AsyncAppends::write_request(Request& request, std::span<const Record> records) noexcept {
  if (core_.replicated) return propose(request, records);
  Result<OffsetRange> range = Error(std::make_error_code(std::errc::not_enough_memory));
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
  // An observer may have called exit() during a write, which the task waits for.
  if (!queue_.writes_here()) core_.tasks.stop(Work::complete);
  queue_.run();  // twice, because submit() is accepted until the appender closes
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

void AsyncAppends::propose(Request& request, std::span<const Record> records) noexcept {
  const auto done = [this, &request](const Result<OffsetRange>& range) {
    if (!guarded([&] { finish_proposal(request, range); }))
      finish_proposal(request, Error(range.error().code()));
  };
  Result<void> proposed = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)guarded([&] { proposed = log_.replica->propose(records, request.options(), done); });
  if (!proposed) finish_proposal(request, std::move(proposed).error());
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
