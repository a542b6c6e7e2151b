#include "varve/log.hpp"

#include <algorithm>
#include <limits>
#include <span>
#include <string>
#include <utility>

#include "admin/log_status.hpp"
#include "admin/snapshot.hpp"
#include "log/log_impl.hpp"
#include "read/pin_impl.hpp"
#include "read/reader_impl.hpp"
#include "read/subscription_impl.hpp"
#include "read/watch.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/log_handle.hpp"
#include "varve/detail/replay/replay.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"
#include "varve/file_storage.hpp"
#include "varve/write_ahead.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Looks for news as far as that can be done; what is known stays true.
void refresh(LogCore& core) noexcept {
  if (core.refresher && core.here()) (void)guarded([&] { (void)core.refresher->refresh(); });
}

// Of something that was waited for: whether it came.
Result<void> in_time(const Result<bool>& came) {
  if (!came.has_value()) return came.error();
  return *came ? Result<void>() : Errc::timed_out;
}

}  // namespace
}  // namespace detail

// ---- durability and maintenance ----------------------------------------------------------------

Result<void> Log::sync() {
  VARVE_TRY(impl_->begin_change());
  return impl_->report_failure(impl_->appender->flusher().sync());
}

Result<void> Log::wait(Offset offset, Ack ack, std::chrono::milliseconds timeout) const {
  if (!impl_->here()) return impl_->check_open().error();  // it might flush
  detail::LogCore& core = *impl_->core;
  const detail::Deadline deadline = detail::deadline_after(timeout);
  if (timeout > timeout.zero()) impl_->write_queued();
  if (ack == Ack::os)
    return detail::in_time(detail::wait_visible(core, offset.value, Visible::appended, deadline));
  if (ack == Ack::quorum && core.replicated)
    return detail::in_time(detail::wait_visible(core, offset.value, Visible::committed, deadline));
  const bool only_looks = timeout <= timeout.zero();  // a flush may take any time
  if (!impl_->appender || only_looks)
    return detail::in_time(detail::wait_durable(core, offset.value, deadline));
  const std::uint64_t end =
      std::max(offset.value + 1, offset.value);  // of the greatest number: itself
  return detail::in_time(
      impl_->report_failure(impl_->appender->flusher().wait_durable(end, deadline)));
}

Result<void> Log::wait(Offset offset, std::chrono::milliseconds timeout) const {
  VARVE_TRY(impl_->core->check_here());
  if (timeout > timeout.zero()) impl_->write_queued();
  return detail::in_time(detail::wait_visible(*impl_->core, offset.value, Visible::acknowledged,
                                              detail::deadline_after(timeout)));
}

Result<void> Log::truncate_prefix(Offset new_start) {
  VARVE_TRY(impl_->begin_change(new_start));
  return impl_->report_failure(impl_->replica ? impl_->replica->truncate_prefix(new_start)
                                              : impl_->editor->truncate_prefix(new_start));
}

Result<void> Log::truncate_suffix(Offset new_end) {
  VARVE_TRY(impl_->begin_change());
  if (impl_->replica) return detail::check_new_end(*impl_->core, new_end.value);
  auto truncated = impl_->report_failure(impl_->editor->truncate_suffix(new_end));
  return truncated ? truncated : detail::in_log(*impl_->core->storage, truncated.error());
}

Result<void> detail::check_truncate_suffix(const Log& log, Offset new_end) {
  return check_new_end(*LogAccess::impl(log).core, new_end.value);
}

Result<Offset> Log::roll() {
  VARVE_TRY(impl_->begin_change());
  return impl_->report_failure(impl_->editor->sealer.roll_and_seal());
}

Result<Pin> Log::pin(Offset from) const {
  VARVE_TRY(impl_->begin_change(from));
  Pin kept(std::make_unique<Pin::Impl>(impl_->core, from.value));
  VARVE_TRY(impl_->check_in_range(from));
  return kept;
}

Result<SnapshotReport> Log::snapshot(const std::filesystem::path& directory,
                                     const SnapshotOptions& options) const {
  VARVE_TRY(impl_->check_open());
  const auto to = open_file_storage(directory, true, options.file_mode);
  if (to) return snapshot(**to, options);
  const detail::LogCore& core = *impl_->core;
  detail::EventLog(options.logger != nullptr ? options.logger : core.options.logger.get(),
                   core.storage->describe())
      .write_error(detail::events::snapshot_failed, to.error(), directory.string());
  return to.error();
}

Result<SnapshotReport> Log::snapshot(StorageBackend& to, const SnapshotOptions& options) const {
  const std::shared_ptr<detail::LogCore>& core = impl_->core;
  VARVE_TRY(impl_->check_open());
  VARVE_TRY(impl_->await_queued());
  SnapshotOptions how = options;
  if (how.logger == nullptr) how.logger = core->options.logger.get();
  if (impl_->appender) {
    // Not every storage can tell that it has a writer.
    if (!how.time_percent) how.time_percent = detail::time_percent_beside_writer;
    if (auto ready = impl_->prepare_snapshot(); !ready) {
      detail::EventLog(how.logger, core->storage->describe())
          .write_error(detail::events::snapshot_failed, ready.error(), to.describe());
      return ready.error();
    }
  }
  if (impl_->journal_damage)
    return detail::in_log(*core->storage, detail::journal_refusal(*impl_->journal_damage));
  detail::ReaderPositions readers;
  if (impl_->replica) readers = [this] { return impl_->replica->positions(); };
  return detail::snapshot(*core->storage, to, how, core->options, readers);
}

// Makes durable what there is, and records what is sealed.
Result<void> Log::Impl::prepare_snapshot() const {
  VARVE_TRY(report_failure(appender->flusher().sync()));
  // What is not recorded as sealed is copied: where that is for want of room here, there may be
  // some in `to`.
  auto recorded = report_failure(editor->sealer.seal_rolled());
  if (!recorded && !detail::is_transient(recorded.error())) return recorded;
  return {};
}

Result<void> Log::tick() {
  Impl& log = *impl_;
  if (!log.here() || log.core->closed.load()) return {};
  log.core->segments.close_idle(std::numeric_limits<std::size_t>::max());
  if (!log.appender) return {};
  const auto alive = log.in_use.lock();  // a handler may destroy this Log
  (void)log.features.tick(detail::Slot::async);
  if (log.core->closed.load()) return {};
  detail::Deadline ignored;
  auto prepared = log.maintenance->prepare();
  auto done = log.maintenance->run(ignored);
  log.editor->reclaimer.free_some(ignored);
  if (auto compacted = log.features.tick(detail::Slot::compaction); done)
    done = std::move(compacted);
  return log.report_failure(prepared ? std::move(done) : std::move(prepared));
}

void Log::close_idle_files() noexcept {
  if (impl_->appender && impl_->here()) impl_->appender->close_idle_files();
}

// ---- reading -----------------------------------------------------------------------------------

Reader Log::reader(Offset from, ReadOptions options) const {
  impl_->show_queued();
  const detail::LogCore& core = *impl_->core;
  Offset unsynced_end;
  if (options.visible == Visible::acknowledged && !core.replicated && impl_->here()) {
    const Offset first = options.newest_first ? Offset{0} : from;
    const Offset end = std::min({options.newest_first ? from : options.until.value_or(offset_max),
                                 Offset{impl_->told_end.load()}, Offset{core.marks.end.load()}});
    if (first < end && !impl_->await_acknowledged(end.value)) unsynced_end = end;
  }
  Reader created = impl_->reader(from, options);
  created.impl_->unsynced_end_ = unsynced_end.value;
  return created;
}

Reader Log::Impl::reader(Offset from, const ReadOptions& options, bool ignores_close) const {
  return Reader(std::make_unique<Reader::Impl>(core, from, options, ignores_close));
}

Reader detail::reader_ignoring_close(const Log& log, Offset from, const ReadOptions& options) {
  LogImpl& impl = LogAccess::impl(log);
  impl.show_queued();
  return impl.reader(from, options, /*ignores_close=*/true);
}

Result<bool> detail::wait_to_read(const Log& log, Offset from, const ReadOptions& options,
                                  std::chrono::milliseconds timeout) {
  LogImpl& impl = LogAccess::impl(log);
  impl.show_queued();
  return impl.reader(from, options).wait(timeout);
}

Result<void> detail::check_here(const Log& log) { return LogAccess::impl(log).core->check_here(); }
Result<void> detail::check_open(const Log& log) { return LogAccess::impl(log).check_open(); }

// The caller checks afterwards that the log still has the offset.
Result<std::optional<Pin>> Log::Impl::pin_for_subscriber(Offset from,
                                                         const SubscribeOptions& options,
                                                         bool restores) const {
  if (!options.pin.value_or(appender && !options.skip_lost)) return std::optional<Pin>();
  VARVE_TRY(check_writable());
  return std::optional(Pin(std::make_unique<Pin::Impl>(
      core, std::max(from.value, core->marks.start.load()), restores && !options.pin.has_value())));
}

Result<Subscription> Log::subscribe(Offset from, RecordHandler handler,
                                    const SubscribeOptions& options) const {
  VARVE_TRY(impl_->check_open());
  if (!handler) return Error(Errc::invalid_argument, "Log::subscribe: the handler is empty");
  VARVE_TRY(impl_->await_queued(from));
  VARVE_TRY_ASSIGN(auto kept, impl_->pin_for_subscriber(from, options, /*restores=*/false));
  detail::refresh(*impl_->core);
  VARVE_TRY(impl_->check_in_range(from));
  auto subscription = std::make_unique<Subscription::Impl>(
      impl_->core, impl_->reader(from, {.visible = options.visible}), std::move(handler), options,
      std::move(kept));
  VARVE_TRY(subscription->start());
  return Subscription(std::move(subscription));
}

Result<Subscription> Log::replay(Offset from, RestoreHandler restore, RecordHandler apply,
                                 const SubscribeOptions& options) const {
  VARVE_TRY(impl_->check_open());
  if (!restore || !apply) return Error(Errc::invalid_argument, "Log::replay: a handler is empty");
  if (options.skip_lost)
    return Error(Errc::invalid_argument,
                 "Log::replay: SubscribeOptions::skip_lost would leave the state incomplete");
  const std::shared_ptr<detail::LogCore>& core = impl_->core;
  VARVE_TRY(impl_->await_queued(from));
  detail::refresh(*core);
  if (from == Offset{0} && !core->checkpoint.get()) from = replay_start(*this);
  VARVE_TRY_ASSIGN(auto kept, impl_->pin_for_subscriber(from, options, /*restores=*/true));
  const auto in_range = impl_->check_in_range(from);
  if (!in_range && (from.value >= core->marks.start.load() || !core->checkpoint.get()))
    return in_range.error();
  auto subscription =
      std::make_unique<Subscription::Impl>(core, impl_->reader(from, {.visible = options.visible}),
                                           std::move(apply), options, std::move(kept));
  subscription->restore_with(std::move(restore));
  VARVE_TRY(subscription->start());
  return Subscription(std::move(subscription));
}

Result<Watch> Log::watch(Offset offset, WatchHandler ready, Visible visible) const {
  VARVE_TRY(impl_->check_open());
  return detail::start_watch(impl_->core, {offset.value, visible, std::nullopt, std::move(ready)});
}

Result<Watch> Log::watch_room(WatchHandler ready) const {
  VARVE_TRY(impl_->check_writable());
  impl_->watch_disk();
  return detail::start_watch(impl_->core, {.ready = std::move(ready), .for_room = true});
}

// ---- looking at it -----------------------------------------------------------------------------

Offset Log::start_offset() const noexcept {
  detail::refresh(*impl_->core);
  return {impl_->core->marks.start.load(std::memory_order_acquire)};
}

Offset detail::appended_end(const Log& log) noexcept {
  LogImpl& impl = LogAccess::impl(log);
  impl.show_queued();
  refresh(*impl.core);
  return {impl.core->visible_end(Visible::appended)};
}

Offset Log::end_offset() const noexcept { return impl_->tell(detail::appended_end(*this)); }

Offset Log::durable_offset() const noexcept {
  detail::refresh(*impl_->core);
  return {impl_->core->marks.durable.load(std::memory_order_acquire)};
}

Offset Log::high_watermark() const noexcept {
  impl_->show_queued();
  detail::refresh(*impl_->core);
  return impl_->tell({impl_->core->visible_end(Visible::committed)});
}

Epoch Log::epoch() const noexcept {
  if (!impl_->here()) return {};
  return impl_->appender ? impl_->appender->epoch() : impl_->follower->epoch();
}

Replication Log::replication() const {
  if (!impl_->replica || !impl_->here()) return {};
  Replication now = impl_->core->options.replicator->status();
  now.high_watermark = high_watermark();
  return now;
}

Result<Offset> Log::read_barrier(std::chrono::milliseconds timeout) const {
  VARVE_TRY(impl_->check_open());
  if (!impl_->core->replicated) return high_watermark();
  if (!impl_->replica)
    return Error(
        Errc::read_only,
        "a read-only replica has no read barrier; call Log::read_barrier in the leader's process");
  const detail::Deadline deadline = detail::deadline_after(timeout);
  VARVE_TRY(impl_->await_queued(Impl::all_records, Visible::committed, deadline));
  if (deadline)
    timeout =
        std::chrono::ceil<std::chrono::milliseconds>(*deadline - std::chrono::steady_clock::now());
  return impl_->core->options.replicator->read_barrier(std::max(timeout, timeout.zero()));
}

std::vector<SegmentInfo> Log::segments() const {
  if (!impl_->here()) return {};
  impl_->show_queued();
  detail::refresh(*impl_->core);
  return detail::list_segments(*impl_->core, impl_->follower.get());
}

Metrics Log::metrics() const noexcept {
  if (!impl_->here()) return {};
  detail::refresh(*impl_->core);
  return detail::collect_metrics(*impl_->core, impl_->follower.get());
}

const RecoveryReport& Log::recovery() const& noexcept { return impl_->report; }

}  // namespace varve::inline v0
