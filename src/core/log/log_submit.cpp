// Log::submit: appends encoded batches and reports durability through a callback.
#include <chrono>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "log/log_impl.hpp"
#include "varve/detail/append/encoded_frames.hpp"
#include "varve/detail/base/thread_buffer.hpp"

namespace varve::inline v0 {

using namespace detail;

// The Replicator stores the entries through ReplicaWriter, on this replica as on the others.
Result<void> Log::Impl::submit_replicated(std::span<const EncodedBatch> batches,
                                          Offset expected_end, SubmitHandler done) {
  if (core->room.is_log_full()) return core->room.refusal();
  const auto called = std::chrono::steady_clock::now();
  ThreadBuffer<EncodedFrames> buffer;
  VARVE_TRY_ASSIGN(const auto frames, encoder->wrap(*buffer, batches));
  std::vector<ReplicaEntry> entries;
  entries.reserve(frames.size());
  std::uint64_t end = expected_end.value;
  for (const FrameBody& frame : frames) {
    entries.push_back({{}, frame.records, frame.check, frame.bytes});
    end += frame.records;
  }
  // The ticket is removed again if the replicator refuses the call or throws.
  const std::uint64_t ticket = pending_submits.add(end);
  const auto remove = [ticket](PendingSubmits* from) { from->remove(ticket); };
  std::unique_ptr<PendingSubmits, decltype(remove)> removal(&pending_submits, remove);
  // No callback runs after Replicator::stop(), so `this` outlives this one.
  auto finish = [this, ticket, called,
                 done = std::move(done)](const Result<OffsetRange>& offsets) mutable {
    const ThreadRoleScope role(ThreadRole::replicator);
    pending_submits.remove(ticket);
    if (offsets)
      core->counters.durable_append_time.add(std::chrono::steady_clock::now() - called);
    else
      core->counters.refused.fetch_add(1, std::memory_order_relaxed);
    if (const SubmitHandler handler = std::exchange(done, nullptr)) handler(offsets);
  };
  VARVE_TRY(core->options.replicator->submit(entries, expected_end, std::move(finish)));
  [[maybe_unused]] const PendingSubmits* const accepted = removal.release();
  return {};
}

Result<void> Log::submit(std::span<const EncodedBatch> batches, Offset expected_end, Ack ack,
                         SubmitHandler done) {
  VARVE_TRY(impl_->check_writable());
  impl_->write_queued();
  if (impl_->replica) {
    auto submitted = impl_->submit_replicated(batches, expected_end, std::move(done));
    if (!submitted) impl_->note_refused(submitted.error());
    return submitted;
  }
  if (impl_->core->room.is_log_full()) impl_->chores->trim_now();
  SubmitQueue::Submissions submission;
  submission.push_back({{expected_end, expected_end},
                        ack != Ack::os,
                        std::move(done),
                        std::chrono::steady_clock::now()});
  ThreadBuffer<EncodedFrames> buffer;
  auto frames = impl_->encoder->wrap(*buffer, batches);
  Result<void> appended = frames ? impl_->submit(*frames, submission) : frames.error();
  if (!appended) impl_->note_refused(appended.error());
  impl_->help_record();
  return impl_->report_failure(std::move(appended));
}

Result<void> Log::Impl::submit(std::span<const FrameBody> frames,
                               SubmitQueue::Submissions& submission) {
  const std::lock_guard submitting(control);
  VARVE_TRY(check_open());
  SubmitQueue::Submission& one = submission.front();
  const bool queued = one.needs_flush || one.done;
  if (queued) VARVE_TRY(start_completer());
  auto appended = appender->append_at(frames, one.offsets.end);
  if (!appended && appended.error() == Errc::no_space && chores->make_room())
    appended = appender->append_at(frames, one.offsets.end);
  if (!queued || one.offsets.empty()) return appended;
  one.refused = !appended;
  submissions.add(submission);
  if (completer.place) completer.place->notify();
  return appended;
}

// A task of its own, so that acknowledgements do not wait for retention or for a manifest update.
Result<void> Log::Impl::start_completer() {
  if (completer.place || core->options.background == Background::manual) return {};
  VARVE_TRY_ASSIGN(completer.thread, BackgroundThread::shared(BackgroundThread::Kind::recorder));
  completer.place = add_task(completer, [this]() -> Deadline {
    if (appender->flusher().member() != nullptr) {
      const bool more = submissions.step([this](const auto& one) { return make_durable(one); });
      if (!core->closed.load()) return next_turn_if(more);  // else there may be no next turn
    }
    complete_submissions();
    return std::nullopt;
  });
  return {};
}

void Log::Impl::complete_submissions() noexcept {
  submissions.complete([this](const auto& one) { return make_durable(one); }, closer.runs_here());
}

Result<void> Log::Impl::make_durable(const SubmitQueue::Submission& one) const {
  VARVE_TRY(report_failure(
      appender->flusher().wait_durable(one.offsets.end.value, std::nullopt, /*appended=*/true)));
  core->counters.durable_append_time.add(std::chrono::steady_clock::now() - one.called);
  appender->flusher().tell_shared();
  return {};
}

}  // namespace varve::inline v0
