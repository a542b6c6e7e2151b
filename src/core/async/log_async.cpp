// The calls of Log for event loops: append_async, submit and sync_async.
#include <chrono>
#include <mutex>
#include <utility>

#include "async/async_appends.hpp"
#include "varve/detail/append/encoded_frames.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/log_store.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Takes `done` only on success. It may own the Log, so it must not be destroyed under the lock.
Result<void> submit_frames(LogImpl& log, std::span<const FrameBody> frames, Offset expected_end,
                           Ack ack, SubmitHandler& done) {
  AsyncAppends::Requests request;
  if (ack != Ack::os || done) request.push_back({ack, std::chrono::steady_clock::now()});
  const std::lock_guard submitting(log.control);
  VARVE_TRY(log.check_open());
  VARVE_TRY_ASSIGN(AsyncAppends* const async, log.features.attach<AsyncAppends>(log));
  if (!request.empty()) VARVE_TRY(async->start());
  OffsetRange offsets{expected_end, expected_end};
  // Also after an exception, the batches that were appended must get their sync.
  Result<void> appended = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)guarded([&] {
    auto first = log.appender->append_at(frames, offsets.end, ack != Ack::os);
    const bool retries = !first && first.error() == Errc::no_space && log.free_disk();
    appended =
        retries ? log.appender->append_at(frames, offsets.end, ack != Ack::os) : std::move(first);
  });
  if (request.empty() || offsets.empty()) return appended;
  // The batches before a failed one are synced too, but the handler is not called.
  if (appended) request.front().done.swap(done);
  async->queue().add_submission(offsets, request);
  return appended;
}

}  // namespace
}  // namespace detail

Result<void> Log::append_async(const AnyRecord& record, AppendOptions options, SubmitHandler done) {
  const Record only = record.view();
  return append_async(std::span(&only, 1), options, std::move(done));
}

Result<void> Log::append_async(std::span<const Record> records, AppendOptions options,
                               SubmitHandler done) {
  Impl& log = *impl_;
  VARVE_TRY(log.check_writable());
  VARVE_TRY_ASSIGN(detail::AsyncAppends* const async,
                   log.features.attach<detail::AsyncAppends>(log));
  VARVE_TRY(async->start());
  // Otherwise this thread may be the one that has to make room: logs share their threads.
  const bool waits = options.room_timeout.count() > 0 &&
                     detail::thread_role() == detail::ThreadRole::application &&
                     log.core->options.background == Background::thread && !log.in_callback();
  const detail::Deadline deadline =
      waits ? detail::deadline_after(options.room_timeout) : detail::Deadline();
  detail::AsyncAppends::Requests request;
  request.push_back({options.ack.value_or(log.replica ? Ack::quorum : Ack::disk),
                     std::chrono::steady_clock::now(), std::move(done),
                     options.compression ? std::optional(*options.compression) : std::nullopt,
                     options.expected_end, options.expected_epoch});
  const auto queued = log.encoder->with_measured(
      records, log.core->policies.compacts(),
      [&](const detail::MeasuredBatch& batch) -> Result<OffsetRange> {
        if (const Compression* how = log.encoder->compression_of(options))
          VARVE_TRY(log.encoder->check_compression(*how));
        VARVE_TRY(log.appender->check_open());
        for (;;) {
          if (waits) VARVE_TRY(log.await_room_to_queue(records, deadline));
          const auto added = async->queue().add(batch, request);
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
    detail::ThreadBuffer<detail::EncodedFrames> buffer;
    VARVE_TRY_ASSIGN(const auto frames, log.encoder->wrap(*buffer, batches));
    return log.replica ? log.replica->submit(frames, expected_end, std::move(done))
                       : detail::submit_frames(log, frames, expected_end, ack, done);
  };
  const bool is_replica = log.replica != nullptr;  // its handler may destroy the Log at once
  Result<void> started = start();
  if (!started)
    log.note_refused(started.error(), batches.empty() ? 0 : batches.front().bytes.size());
  if (is_replica) return started;
  log.help_record();
  return log.report_failure(std::move(started));
}

// It is queued as a submission without records at the log's end.
Result<void> sync_async(Log& log, SyncHandler done) {
  auto& impl = detail::LogAccess::impl(log);
  VARVE_TRY(impl.check_writable());
  if (impl.replica)
    return Error(Errc::invalid_argument,
                 "a replicated log syncs by itself; use Log::append_async instead of sync_async");
  impl.write_queued();
  detail::AsyncAppends::Requests request;  // it may own the Log, so it must outlive the lock
  request.push_back({Ack::disk, std::chrono::steady_clock::now()});
  if (done)
    request.front().done = [done = std::move(done)](const Result<OffsetRange>& synced) {
      done(synced ? Result<void>() : synced.error());
    };
  const std::lock_guard submitting(impl.control);
  VARVE_TRY(impl.appender->check_open());
  VARVE_TRY_ASSIGN(detail::AsyncAppends* const async,
                   impl.features.attach<detail::AsyncAppends>(impl));
  VARVE_TRY(async->start());
  return async->queue().add_sync({impl.core->marks.end.load()}, request);
}

}  // namespace varve::inline v0
