// Log: compaction in the background and on request.
#include <utility>

#include "compaction/cleaner.hpp"

namespace varve::inline v0 {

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
  if (impl_->core->replicated && !impl_->replica)
    return Error(Errc::invalid_argument,
                 "a replica can be compacted only by the process that replicates it");
  if (impl_->replica && !impl_->core->options.replicator->supports_compaction())
    return Error(Errc::invalid_argument,
                 "the replicator of this log does not support compaction; use Options::retention");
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
