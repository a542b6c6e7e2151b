// The functions of varve/log_store.hpp.
#include "varve/log_store.hpp"

#include <chrono>
#include <mutex>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0 {

using namespace detail;

// It is queued as a submission without records at the log's end.
Result<void> sync_async(Log& log, SyncHandler done) {
  auto& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_writable());
  if (impl.replica)
    return Error(Errc::invalid_argument,
                 "a replicated log syncs by itself; use Log::append_async instead of sync_async");
  impl.write_queued();
  CallbackAppends::Requests request;  // it may own the Log, so it must outlive the lock
  request.push_back({Ack::disk, std::chrono::steady_clock::now()});
  if (done)
    request.front().done = [done = std::move(done)](const Result<OffsetRange>& synced) {
      done(synced ? Result<void>() : synced.error());
    };
  const std::lock_guard submitting(impl.control);
  VARVE_TRY(impl.appender->check_open());
  VARVE_TRY(impl.callbacks->start_task());
  return impl.callbacks->add_sync({impl.core->marks.end.load()}, request);
}

Result<void> restart_at(Log& log, Offset offset) {
  auto& impl = LogAccess::impl(log);
  VARVE_TRY(impl.begin_change());
  if (impl.replica)
    return Error(Errc::invalid_argument,
                 "cannot restart a replicated log; its replicator decides where it ends");
  if (offset > offset_max)
    return Error(
        Errc::offset_out_of_range,
        "cannot restart at offset " + std::to_string(offset.value) + "; the limit is 2^63");
  auto restarted = impl.report_failure(impl.editor->reset_to(offset));
  return restarted ? restarted : in_log(*impl.core->storage, restarted.error());
}

}  // namespace varve::inline v0
