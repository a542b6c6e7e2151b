// The calls of Log for event loops: append_async, submit and watch.
#include <chrono>
#include <mutex>
#include <utility>

#include "log/log_impl.hpp"
#include "read/watch.hpp"
#include "varve/detail/append/encoded_frames.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/thread_role.hpp"

namespace varve::inline v0 {

using namespace detail;

Result<void> Log::append_async(const Record& record, AppendOptions options, SubmitHandler done) {
  return append_async(std::span(&record, 1), options, std::move(done));
}

Result<void> Log::append_async(std::span<const Record> records, AppendOptions options,
                               SubmitHandler done) {
  Impl& log = *impl_;
  VARVE_TRY(log.check_writable());
  // Otherwise this thread may be the one that has to make room: logs share their threads.
  const bool waits = options.room_timeout.count() > 0 && thread_role() == ThreadRole::application &&
                     log.core->options.background == Background::thread && !log.in_callback();
  const Deadline deadline = waits ? deadline_after(options.room_timeout) : Deadline();
  CallbackAppends::Requests request;
  request.push_back({options.ack.value_or(log.replica ? Ack::quorum : Ack::disk),
                     std::chrono::steady_clock::now(), std::move(done),
                     options.compression ? std::optional(*options.compression) : std::nullopt,
                     options.expected_end, options.expected_epoch});
  const auto queued = log.encoder->with_measured(
      records, log.core->policies.compacts(),
      [&](const MeasuredBatch& batch) -> Result<OffsetRange> {
        if (const Compression* how = log.encoder->compression_of(options))
          VARVE_TRY(log.encoder->check_compression(*how));
        VARVE_TRY(log.appender->check_open());
        for (;;) {
          if (waits) VARVE_TRY(log.await_room_to_queue(records, deadline));
          const auto added = log.callbacks->add(batch, request);
          if (added) return OffsetRange{};
          if (!waits || added.error().code() != std::errc::resource_unavailable_try_again ||
              (deadline && std::chrono::steady_clock::now() >= *deadline))
            return added.error();
        }
      });
  if (queued) return {};
  log.note_refused(queued.error(), log.core->room.disk_wanted());
  return queued.error();
}

Result<void> Log::submit(std::span<const EncodedBatch> batches, Offset expected_end, Ack ack,
                         SubmitHandler done) {
  Impl& log = *impl_;
  VARVE_TRY(log.check_writable());
  log.write_queued();
  const auto start = [&]() -> Result<void> {
    if (log.core->room.is_log_full()) {
      if (log.replica) return log.core->room.refusal();
      log.maintenance->trim_now();
    }
    ThreadBuffer<EncodedFrames> buffer;
    VARVE_TRY_ASSIGN(const auto frames, log.encoder->wrap(*buffer, batches));
    return log.replica ? log.callbacks->submit_replicated(frames, expected_end, std::move(done))
                       : log.submit(frames, expected_end, ack, done);
  };
  const bool is_replica = log.replica != nullptr;  // its handler may destroy the Log at once
  Result<void> started = start();
  if (!started)
    log.note_refused(started.error(), batches.empty() ? 0 : batches.front().bytes.size());
  if (is_replica) return started;
  log.help_record();
  return log.report_failure(std::move(started));
}

// Takes `done` only on success. It may own the Log, so it must not be destroyed under the lock.
Result<void> Log::Impl::submit(std::span<const FrameBody> frames, Offset expected_end, Ack ack,
                               SubmitHandler& done) {
  CallbackAppends::Requests request;
  if (ack != Ack::os || done) request.push_back({ack, std::chrono::steady_clock::now()});
  const std::lock_guard submitting(control);
  VARVE_TRY(check_open());
  if (!request.empty()) VARVE_TRY(callbacks->start_task());
  OffsetRange offsets{expected_end, expected_end};
  // Also after an exception, the batches that were appended must get their sync.
  Result<void> appended = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)guarded([&] {
    auto first = appender->append_at(frames, offsets.end, ack != Ack::os);
    const bool retries = !first && first.error() == Errc::no_space && maintenance->make_room();
    appended =
        retries ? appender->append_at(frames, offsets.end, ack != Ack::os) : std::move(first);
  });
  if (request.empty() || offsets.empty()) return appended;
  // The batches before a failed one are synced too, but the handler is not called.
  if (appended) request.front().done.swap(done);
  callbacks->add_submission(offsets, request);
  return appended;
}

Result<Watch> Log::watch(Offset offset, WatchHandler ready, Visible visible) const {
  VARVE_TRY(impl_->check_open());
  return start_watch(impl_->core, {offset.value, visible, std::nullopt, std::move(ready)});
}

Result<Watch> Log::watch_room(WatchHandler ready) const {
  VARVE_TRY(impl_->check_writable());
  impl_->watch_disk();
  return start_watch(impl_->core, {.ready = std::move(ready), .for_room = true});
}

}  // namespace varve::inline v0
