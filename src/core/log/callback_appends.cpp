#include "log/callback_appends.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

CallbackAppends::CallbackAppends(LogCore& core, LogFlusher& flusher, Writer writer,

                                 std::weak_ptr<void> owner)
    : core_(core),
      writer_(std::move(writer)),
      owner_(std::move(owner)),
      shares_syncs_(!core.replicated && flusher.member() != nullptr),
      queue_(core, flusher, [this](Request& one, std::span<const Record> records) {
        write_request(one, records);
      }) {}

Result<void> CallbackAppends::add(const MeasuredBatch& batch, Requests& request) {
  VARVE_TRY(start_task());
  const std::lock_guard lock(adding_);
  VARVE_TRY_ASSIGN(const bool needs_run, queue_.add(batch, request));
  if (needs_run) core_.tasks.wake(Work::complete);
  return {};
}

void CallbackAppends::add_submission(OffsetRange offsets, Requests& request) noexcept {
  if (queue_.add_submission(offsets, request)) core_.tasks.wake(Work::complete);
}

Result<void> CallbackAppends::add_sync(Offset end, Requests& request) {
  VARVE_TRY_ASSIGN(const bool needs_run, queue_.add_sync(end, request));
  if (needs_run) core_.tasks.wake(Work::complete);
  return {};
}

void CallbackAppends::write() noexcept {
  const auto alive = owner_.lock();
  queue_.write();
}

void CallbackAppends::write_request(Request& request, std::span<const Record> records) noexcept {
  const std::error_code no_memory = std::make_error_code(std::errc::not_enough_memory);
  if (core_.replicated) {
    Result<void> proposed = Error(no_memory);
    (void)guarded([&] { proposed = propose(request, records); });
    if (!proposed) finish_proposal(request, std::move(proposed).error());
    return;
  }
  Result<OffsetRange> range = Error(no_memory);
  (void)guarded([&] { range = writer_.append(records, request.options()); });
  queue_.finish(request, std::move(range));
}

void CallbackAppends::close() {
  queue_.close();
  if (core_.replicated) stop_replicator();
  stop_task();
  queue_.run();
}

// ---- the task ----------------------------------------------------------------------------------

// A task of its own, so that acknowledgements do not wait for retention or for a manifest update.
Result<void> CallbackAppends::start_task() {
  if (has_task_.load()) return {};
  VARVE_TRY(core_.tasks.start(Work::complete, [this](Deadline& next) { next = take_turn(); }));
  has_task_.store(true);
  return {};
}

// With a journal, the task syncs in its next turn, after all other ready logs have written. The
// pool has few threads, so tasks that waited at once would keep those logs out of the shared sync.
Deadline CallbackAppends::take_turn() noexcept {
  if (shares_syncs_) {
    const bool more = queue_.step();
    // A closing log may get no next turn.
    if (!queue_.is_closed())
      return more ? Deadline(std::chrono::steady_clock::now()) : std::nullopt;
  }
  queue_.run();
  return std::nullopt;
}

void CallbackAppends::stop_task() noexcept {
  if (queue_.writes_here()) return;  // an observer has called exit(); the task waits for it
  { const std::lock_guard in_progress(adding_); }
  core_.tasks.stop(Work::complete);
}

// ---- replicas ----------------------------------------------------------------------------------

Result<void> CallbackAppends::propose(Request& request, std::span<const Record> records) {
  if (replicator_stopped_) return Errc::closed;
  return writer_.propose(records, request.options(),
                         [this, &request](const Result<OffsetRange>& range) {
                           if (!guarded([&] { finish_proposal(request, range); }))
                             finish_proposal(request, Error(range.error().code()));
                         });
}

// May run on the replicator's thread.
void CallbackAppends::finish_proposal(Request& request, Result<OffsetRange> range) noexcept {
  if (!range && range.error() == Errc::no_space)
    core_.room.note_no_space(core_.marks.end.load(), 0);
  if (!range)
    core_.counters.refused.fetch_add(1, std::memory_order_relaxed);
  else if (request.ack != Ack::os)
    core_.counters.durable_append_time.add(std::chrono::steady_clock::now() - request.called);
  queue_.finish(request, std::move(range));
  core_.tasks.wake(Work::complete);
}

// The Replicator stores the entries through ReplicaWriter, on this replica as on the others.
Result<void> CallbackAppends::submit_replicated(std::span<const FrameBody> frames,
                                                Offset expected_end, SubmitHandler done) {
  const auto called = std::chrono::steady_clock::now();
  std::vector<ReplicaEntry> entries;
  entries.reserve(frames.size());
  std::uint64_t end = expected_end.value;
  for (const FrameBody& frame : frames) {
    entries.push_back({{}, frame.records, frame.check, frame.bytes});
    end += frame.records;
  }
  // The ticket is removed again if the replicator refuses the call or throws.
  const std::uint64_t ticket = pending_submits_.add(end);
  const auto remove = [ticket](PendingSubmits* from) { from->remove(ticket); };
  std::unique_ptr<PendingSubmits, decltype(remove)> removal(&pending_submits_, remove);
  // No callback runs after Replicator::stop(), so `this` outlives this one.
  auto finish = [this, ticket, called,
                 done = std::move(done)](const Result<OffsetRange>& offsets) mutable {
    const ThreadRoleScope role(ThreadRole::replicator);
    pending_submits_.remove(ticket);
    if (offsets)
      core_.counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
    else
      core_.counters.refused.fetch_add(1, std::memory_order_relaxed);
    if (const SubmitHandler handler = std::exchange(done, nullptr)) handler(offsets);
  };
  VARVE_TRY(core_.options.replicator->submit(entries, expected_end, std::move(finish)));
  [[maybe_unused]] const PendingSubmits* const accepted = removal.release();
  return {};
}

Result<void> CallbackAppends::await_replicator(Offset needed, Visible visible,
                                               const Deadline& deadline) {
  if (needed.value <= core_.visible_end(visible)) return {};
  const std::uint64_t last = pending_submits_.last_ticket();
  const auto lacks_submitted = [&] {
    return std::min(needed.value, pending_submits_.end_through(last)) > core_.visible_end(visible);
  };
  if (!queue_.has_unfinished() && !lacks_submitted()) return {};
  if (thread_role() == ThreadRole::replicator || queue_.writes_here())
    return Error(std::make_error_code(std::errc::resource_deadlock_would_occur),
                 "this call must wait for earlier appends, which the calling thread replicates; "
                 "make it outside the callback");
  const auto too_late = [] { return Error(Errc::timed_out, "earlier appends are not committed"); };
  if (!queue_.await_results(deadline)) return too_late();
  // A submission that the replicator refuses wakes nobody.
  constexpr std::chrono::milliseconds recheck{5};
  for (auto end = core_.visible_end(visible); lacks_submitted(); end = core_.visible_end(visible)) {
    if (deadline && std::chrono::steady_clock::now() >= *deadline) return too_late();
    VARVE_TRY(wait_visible(core_, end, visible, deadline_after(recheck)));
  }
  return {};
}

// The queue is closed. Without a majority, its appends must not hold up closing for long.
void CallbackAppends::stop_replicator() {
  if (replicator_stopped_) return;
  // Otherwise the task writes them: Replicator::append_async may block until stop().
  if (!core_.tasks.has_threads() || queue_.runs_here()) write();
  (void)guarded([this] { queue_.await_results(deadline_after(std::chrono::seconds(2))); });
  replicator_stopped_ = true;
  core_.options.replicator->stop();
}

}  // namespace varve::inline v0::detail
