#include "replica/replica.hpp"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

#include "varve/detail/append/conditions.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/policy/clock_skew.hpp"

namespace varve::inline v0::detail {
namespace {

Result<OffsetRange> await_append_if(Replicator& replicator, const ReplicaEntry& entry,
                                    const AppendOptions& options) {
  std::mutex mutex;
  std::condition_variable finished;
  std::optional<Result<OffsetRange>> result;
  replicator.append_if(entry, options, [&](const Result<OffsetRange>& range) {
    const std::lock_guard lock(mutex);
    if (!guarded([&] { result = range; })) result = Error(range.error().code());
    finished.notify_one();
  });
  std::unique_lock lock(mutex);
  finished.wait(lock, [&] { return result.has_value(); });
  return *std::move(result);
}

}  // namespace

Result<void> attach_replica(const LogAccess& writer) {
  VARVE_TRY_ASSIGN(Replica* const replica, writer.log.features.attach<Replica>(writer.log));
  writer.log.replica = replica;
  return replica->open_state();
}

// That of a log that becomes replicated, which is empty, is made before the manifest says so.
Result<void> Replica::open_state() {
  const bool is_new = !core_.current.facts()->replicated;
  const auto page_bytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  VARVE_TRY_ASSIGN(state_, is_new ? ReplicaState::create(*core_.storage, page_bytes)
                                  : ReplicaState::open(*core_.storage));
  if (is_new) VARVE_TRY(log_.versions->commit(FactsEdit{.replicated = true}));
  log_.versions->on_stored(
      [state = state_](const ManifestFacts& now) { state->note_manifest(now); });
  return {};
}

Result<ReplicaLog*> Replica::open() {
  core_.replicated = true;
  VARVE_TRY_ASSIGN(async_, log_.features.attach<AsyncAppends>(log_));
  VARVE_TRY(async_->start());
  VARVE_TRY_ASSIGN(Cleaner* const cleaner, log_.features.attach<Cleaner>(log_));
  core_.replica_positions = writer_.emplace(log_, *cleaner, state_).positions();
  return &*writer_;
}

Result<ReplicaEntry> Replica::encode_entry(BatchPacker& packer, const MeasuredBatch& batch,
                                           const AppendOptions& options) {
  VARVE_TRY(log_.appender->check_open());  // the replicator may have another log by now
  // Another leader's clock, or this one's before it was set back, may have been ahead.
  const std::int64_t time_ms =
      default_timestamp(log_.appender->end().append_time_ms,
                        now_ms(core_.options.environment.get(), Precision::exact));
  return log_.encoder->encode_entry(packer, batch, log_.encoder->compression_of(options), time_ms);
}

// The Replicator stores the entry through ReplicaWriter, on this replica as on the others.
Result<OffsetRange> Replica::append(const MeasuredBatch& batch, const AppendOptions& options) {
  if (core_.room.is_log_full())
    VARVE_TRY(log_.await_room(batch.records, deadline_after(options.room_timeout)));
  const auto called = std::chrono::steady_clock::now();
  ThreadBuffer<BatchPacker> packer;
  VARVE_TRY_ASSIGN(const ReplicaEntry entry, encode_entry(*packer, batch, options));
  Replicator& replicator = *core_.options.replicator;
  auto range = is_conditional(options)
                   ? await_append_if(replicator, entry, options)
                   : replicator.append(entry, options.ack.value_or(Ack::quorum));
  if (range && options.ack != Ack::os)
    core_.counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
  return range;
}

// Like append(), but waits neither for room nor for the result.
Result<void> Replica::propose(std::span<const Record> records, const AppendOptions& options,
                              SubmitHandler done) {
  if (is_stopped_) return Errc::closed;
  if (log_.refuses(records)) {
    log_.note_full();
    return core_.room.refusal();
  }
  VARVE_TRY(log_.encoder->with_measured(
      records, /*needs_keys=*/false, [&](const MeasuredBatch& batch) -> Result<OffsetRange> {
        ThreadBuffer<BatchPacker> packer;
        VARVE_TRY_ASSIGN(const ReplicaEntry entry, encode_entry(*packer, batch, options));
        Replicator& replicator = *core_.options.replicator;
        if (is_conditional(options))
          replicator.append_if(entry, options, done);
        else
          replicator.append_async(entry, options.ack.value_or(Ack::quorum), std::move(done));
        return OffsetRange{};
      }));
  return {};
}

// The Replicator stores the entries through ReplicaWriter, on this replica as on the others.
Result<void> Replica::submit(std::span<const FrameBody> frames, Offset expected_end,
                             SubmitHandler done) {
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

Result<void> Replica::await(Offset needed, Visible visible, const Deadline& deadline) {
  if (needed.value <= core_.visible_end(visible)) return {};
  const std::uint64_t last = pending_submits_.last_ticket();
  const auto lacks_submitted = [&] {
    return std::min(needed.value, pending_submits_.end_through(last)) > core_.visible_end(visible);
  };
  if (!async_->queue().has_unfinished() && !lacks_submitted()) return {};
  if (thread_role() == ThreadRole::replicator || async_->queue().writes_here())
    return Error(std::make_error_code(std::errc::resource_deadlock_would_occur),
                 "this call must wait for earlier appends, which the calling thread replicates; "
                 "make it outside the callback");
  const auto too_late = [] { return Error(Errc::timed_out, "earlier appends are not committed"); };
  if (!async_->queue().await_results(deadline)) return too_late();
  // A submission that the replicator refuses wakes nobody.
  constexpr std::chrono::milliseconds recheck{5};
  for (auto end = core_.visible_end(visible); lacks_submitted(); end = core_.visible_end(visible)) {
    if (deadline && std::chrono::steady_clock::now() >= *deadline) return too_late();
    VARVE_TRY(wait_visible(core_, end, visible, deadline_after(recheck)));
  }
  return {};
}

// The queue is closed. Without a majority, its appends must not hold up closing for long.
void Replica::close(CloseStep step) {
  if (step != CloseStep::drain || is_stopped_) return;
  // Otherwise the task writes them: Replicator::append_async may block until stop().
  if (!core_.tasks.has_threads() || async_->runs_here()) async_->write();
  (void)guarded([this] { async_->queue().await_results(deadline_after(std::chrono::seconds(2))); });
  is_stopped_ = true;
  core_.options.replicator->stop();
  if (writer_) writer_->copy_positions();
}

}  // namespace varve::inline v0::detail
