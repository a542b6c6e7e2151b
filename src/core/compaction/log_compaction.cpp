// Log: compaction in the background and on request.
#include <utility>

#include "compaction/cleaner.hpp"
#include "varve/detail/base/dry_run.hpp"

namespace varve::inline v0 {
namespace detail {
namespace {

Result<void> check_may_compact(const LogImpl& log) {
  if (log.core->replicated && !log.replica)
    return Error(Errc::invalid_argument,
                 "a replica can be compacted only by the process that replicates it");
  if (log.replica && !log.core->options.replicator->supports_compaction())
    return Error(Errc::invalid_argument,
                 "the replicator of this log does not support compaction; use Options::retention");
  return {};
}

}  // namespace
}  // namespace detail

Result<CompactionReport> detail::preview_full_compaction(const Log& log, const Progress& progress) {
  const LogImpl& impl = LogAccess::impl(log);
  VARVE_ASSERT(impl.follower);
  VARVE_TRY(impl.check_open());
  VARVE_TRY(check_may_compact(impl));
  return preview_compaction(*impl.core, progress, /*with_active=*/true);
}

Result<void> detail::attach_compaction(const LogAccess& writer) {
  LogImpl& log = writer.log;
  VARVE_TRY_ASSIGN(Cleaner* const cleaner, log.features.attach<Cleaner>(log));
  return log.core->tasks.start(Work::compact, [&log, cleaner](Deadline& next) {
    (void)log.report_failure(cleaner->run_due(next, Pace::limited));
  });
}

Result<CompactionReport> Log::compact(const CompactOptions& options) {
  VARVE_TRY(impl_->check_open());
  if (!options.dry_run) VARVE_TRY(impl_->check_writable());
  VARVE_TRY(detail::check_may_compact(*impl_));
  if (!impl_->appender) return detail::preview_compaction(*impl_->core, options.progress);
  VARVE_TRY(impl_->await_queued());
  const auto alive = impl_->in_use.lock();
  Impl& impl = *impl_;  // a callback may destroy this Log
  detail::LogEditor& log = *impl.editor;
  VARVE_TRY(impl.report_failure(log.sealer.seal_rolled()));
  VARVE_TRY_ASSIGN(detail::Cleaner* const cleaner, impl.features.attach<detail::Cleaner>(impl));
  auto report = cleaner->compact(options);
  // It may have found tombstones.
  if (log.core.policies.compaction_or_defaults().expire_when_idle)
    log.core.tasks.wake(detail::Work::compact);
  return impl.report_failure(std::move(report));
}

}  // namespace varve::inline v0
