// How a log is opened, worked for, and closed.

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "platform/platform.hpp"
#include "storage/open_wait.hpp"
#include "storage/sigbus_guard.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/waiting_open.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/recovery/tail_search.hpp"
#include "varve/detail/replay/replayed_view.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/readers_file.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/file_storage.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

Error bad_option(std::string what) { return {Errc::invalid_argument, std::move(what)}; }

Result<void> check_times(const Options& options) {
  const auto& compaction = options.compaction;
  constexpr std::chrono::milliseconds unset{0};
  const std::pair<const char*, std::chrono::milliseconds> times[] = {
      {"segment_age", options.segment_age},
      {"retention.age", options.retention.age},
      {"compaction.min_lag", compaction ? compaction->min_lag : unset},
      {"compaction.max_lag", compaction ? compaction->max_lag : unset},
      {"compaction.delete_retention", compaction ? compaction->delete_retention : unset},
      {"open_timeout", options.open_timeout},
      {"sync.every", options.sync.every}};
  for (const auto& [name, time] : times)
    if (time < time.zero()) return bad_option("Options::" + std::string(name) + " is negative");
  return {};
}

Result<void> check(const Options& options) {
  if (options.segment_bytes < segment_bytes_min || options.segment_bytes > segment_bytes_limit) {
    return bad_option("Options::segment_bytes is " + std::to_string(options.segment_bytes) +
                      "; it must be " + std::to_string(segment_bytes_min) + " to " +
                      std::to_string(segment_bytes_limit));
  }
  if (options.segment_bytes % 4096 != 0)
    return bad_option("Options::segment_bytes must be a multiple of 4096");
  if (options.reserve_bytes != 0 && options.reserve_bytes < segment_bytes_min)
    return bad_option("Options::reserve_bytes must be 0 (the default) or at least 16384");
  if (options.index_interval_bytes < 1024)
    return bad_option("Options::index_interval_bytes must be at least 1024");
  const std::uint32_t fits = body_bytes_max(options.segment_bytes);
  if (options.batch_bytes_max &&
      (*options.batch_bytes_max == 0 || *options.batch_bytes_max > fits)) {
    return bad_option("Options::batch_bytes_max is " + std::to_string(*options.batch_bytes_max) +
                      ", but a segment of " + std::to_string(options.segment_bytes) +
                      " bytes holds batches of 1 to " + std::to_string(fits));
  }
  if (options.first_offset > offset_max)
    return bad_option("Options::first_offset must not exceed offset_max (2^63)");
  VARVE_TRY(check_times(options));
  VARVE_TRY(Room::check_options(options));
  if (options.drop_oldest && options.replicator)
    return bad_option(
        "a replicated log cannot have Options::drop_oldest, because its replicas "
        "would drop different records; use Options::retention without named readers");
  if (options.drop_oldest && options.log_bytes_max == 0 && options.access == Access::read_write)
    return bad_option("Options::drop_oldest needs a limit; set Options::log_bytes_max");
  if (std::find(options.codecs.begin(), options.codecs.end(), nullptr) != options.codecs.end())
    return bad_option("Options::codecs must not contain a null pointer");
  if (options.cipher && options.cipher->overhead_bytes() > Cipher::overhead_bytes_max)
    return bad_option("Options::cipher must add at most 64 bytes to a message");
  const auto& codec = options.compression.codec;
  if (options.cipher && (find_codec(options.codecs, encrypted_codec) != nullptr ||
                         (codec && codec->id() == encrypted_codec)))
    return bad_option("Options::cipher needs the codec id 127; give your codec one of 128 to 255");
  if (options.compaction && options.replicator && !options.replicator->supports_compaction())
    return bad_option(
        "Options::compaction is set, but Options::replicator does not support compaction");
  if (options.compaction) {
    const Compaction& compaction = *options.compaction;
    if (compaction.key_map_bytes == 0)
      return bad_option("Options::compaction.key_map_bytes must be greater than 0");
    if (!(compaction.min_dirty_ratio >= 0 && compaction.min_dirty_ratio <= 1))
      return bad_option("Options::compaction.min_dirty_ratio must be between 0 and 1");
    if (compaction.max_lag > compaction.max_lag.zero() && compaction.max_lag < compaction.min_lag)
      return bad_option("Options::compaction.max_lag must be 0 or at least min_lag");
  }
  return check_level(options.compression);
}

// Recovery reports what is wrong with a manifest that does not load.
Result<void> adjust_options(StorageBackend& storage, const AdjustOptions& adjust,
                            Options& options) {
  const auto manifest = load_manifest(storage);
  if (!manifest.has_value() && manifest.error() != Errc::corrupt) return manifest.error();
  VARVE_TRY(adjust(manifest.has_value() && *manifest ? (*manifest)->settings : StoredSettings{},
                   options));
  return resolve_options(options);
}

Result<Recovered> recover_alone(StorageBackend& storage, StorageLock& lock,
                                const Options& options) {
  VARVE_TRY_ASSIGN(const Replayed replayed, replay_journal(storage, nullptr));
  auto recovered = recover_for_writing(storage, options, replayed, 0);
  if (recovered) lock.mark_recovered();
  return recovered;
}

// Gives the manifest two equal copies, unless recovery has. The log must open on a full disk too.
Result<void> equalize_copies(VersionSet& versions, const ManifestState& found) {
  const auto facts = versions.core.current.facts();
  if (found.unequal_generation != facts->generation) return {};
  const auto committed = versions.commit(FactsEdit{.clean = facts->clean});
  return committed || committed.error() == Errc::no_space ? Result<void>() : committed;
}

// For a log that has work on a timer, which no call would do in its place.
Result<void> start_threads(Tasks& tasks) {
  for (const Work work : {Work::prepare, Work::maintain, Work::free_space})
    VARVE_TRY(tasks.start(work));
  return {};
}

}  // namespace

Result<void> resolve_options(Options& options) {
  if (options.delete_consumed) options.reader_pins = true;
  options.segment_bytes = Room::segment_bytes_for(options);
  return check(options);
}

}  // namespace detail

Result<Log> Log::open(const std::filesystem::path& directory, Options options) {
  return detail::open_log_calling(directory, std::move(options), {});
}

Result<Log> detail::open_log_calling(const std::filesystem::path& directory, Options options,
                                     const std::function<void()>& meanwhile,
                                     const AdjustOptions& adjust) {
  OpenWait wait(options, meanwhile);
  const bool create = options.create && options.access == Access::read_write;
  auto checked = detail::resolve_options(options);
  if (checked) wait.await_creation([&] { return open_file_storage(directory, false); });
  auto storage = checked ? open_file_storage(directory, create, options.file_mode)
                         : std::move(checked).error();
  if (storage && options.logger && options.access == Access::read_write)
    if (const std::string risk = file_system_risk(directory); !risk.empty())
      EventLog(options.logger.get(), (*storage)->describe())
          .write(events::unsafe_file_system, std::string_view(risk));
  if (storage) return LogImpl::open_log(*storage, std::move(options), wait, adjust);
  detail::EventLog(options.logger.get(), directory.string())
      .write_error(detail::events::open_failed, storage.error());
  return storage.error();
}

Result<Log> Log::open(std::shared_ptr<StorageBackend> storage, Options options) {
  if (!storage) return detail::bad_option("Log::open: the storage is null");
  detail::OpenWait wait(options);
  return Impl::open_log(storage, std::move(options), wait);
}

Result<Log> Log::Impl::open_log(const std::shared_ptr<StorageBackend>& storage, Options options,
                                detail::OpenWait& wait, const detail::AdjustOptions& adjust) {
  const std::shared_ptr<Logger> logger = options.logger;
  const bool is_replica = options.replicator != nullptr;
  auto impl = Impl::open(storage, std::move(options), wait, adjust);
  if (!impl) {
    const Error error =
        detail::in_log(*storage, is_replica ? detail::for_replica(impl.error()) : impl.error());
    detail::EventLog(logger.get(), storage->describe())
        .write_error(detail::events::open_failed, error);
    return error;
  }
  const detail::LogCore& core = *(**impl).core;
  const RecoveryReport& report = (**impl).report;
  core.tell([&](Observer& watching) { watching.on_recovered(report); });
  const bool writes = core.options.access == Access::read_write;
  core.events.write(detail::events::opened, writes ? "read_write" : "read_only",
                    Offset{core.marks.start.load()}, Offset{core.marks.end.load()}, report.segments,
                    report.took);
  detail::warn_if_sigbus_handler_replaced(core.events);
  return Log(*std::move(impl));
}

Result<std::unique_ptr<Log::Impl>> Log::Impl::open(std::shared_ptr<StorageBackend> storage,
                                                   Options options, detail::OpenWait& wait,
                                                   const detail::AdjustOptions& adjust) {
  VARVE_TRY(detail::resolve_options(options));
  wait.await_creation([&] { return storage; });
  auto impl = std::make_unique<Impl>();
  // Taken out of the options, which a Reader may keep long after the log is closed. So only this
  // function reads Options::journal.
  std::shared_ptr<detail::OpenJournal> journal;
  if (const auto owner = std::exchange(options.journal, nullptr))
    journal = {owner, owner->for_logs_};
  if (journal) VARVE_TRY(journal->check_process());
  const bool writes = options.access == Access::read_write;
  if (writes) {
    VARVE_TRY(detail::check_place(*storage, options));  // a lock is a file, too
    VARVE_TRY_ASSIGN(impl->lock, wait.lock(*storage));
  }
  if (adjust) VARVE_TRY(detail::adjust_options(*storage, adjust, options));
  const auto begin = std::chrono::steady_clock::now();
  if (!writes)
    VARVE_TRY(impl->open_reader(std::move(storage), std::move(options), journal.get()));
  else
    VARVE_TRY(impl->open_writer(std::move(storage), std::move(options), journal));
  impl->report.took = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::steady_clock::now() - begin);
  return impl;
}

Result<void> Log::Impl::open_writer(std::shared_ptr<StorageBackend> storage, Options options,
                                    const std::shared_ptr<detail::OpenJournal>& journal) {
  options.keep_encryption = options.keep_encryption && detail::has_manifest(*storage);
  // A waiting reader may set its pin as soon as the manifest exists.
  if (options.reader_pins && !detail::has_manifest(*storage))
    VARVE_TRY(detail::create_readers_file(*storage));
  VARVE_TRY_ASSIGN(const detail::ManifestState found, detail::settle_manifest(*storage));
  VARVE_TRY_ASSIGN(detail::Recovered recovered,
                   journal ? journal->recover(*storage, *lock, options)
                           : detail::recover_alone(*storage, *lock, options));
  report = std::move(recovered.report);
  if (found.damaged_copy) report.repairable.push_back(*found.damaged_copy);
  core = detail::new_shared<detail::LogCore>(std::move(storage), recovered.manifest.log,
                                             std::move(options));
  core->tasks.keep_alive(in_use);
  // A replica may append before its first commit. A new step is left for maintenance to store.
  if (detail::ClockSteps clock = recovered.manifest.clock;
      !core->clock.update(clock, {{recovered.manifest.start_offset}, {recovered.end.next_offset}}))
    recovered.manifest.clock = std::move(clock);

  const auto tails = detail::find_tails(*core->storage, recovered.manifest);

  std::shared_ptr<detail::SegmentWriter> active;
  if (recovered.active) {
    detail::TailSegment& tail = *recovered.active;
    VARVE_TRY_ASSIGN(active,
                     detail::SegmentWriter::resume(tail.file, tail.meta, tail.scan.end, tail.index,
                                                   core->options.reserve_bytes));
  }
  const auto view =
      active ? detail::new_shared<detail::ActiveView>(detail::view_of(active)) : nullptr;
  core->current.publish(
      nullptr,
      detail::new_shared<detail::LogVersion>(detail::LogVersion::of(recovered.manifest, view)),
      {recovered.end.next_offset, recovered.durable_offset});
  core->cleaned.store(recovered.manifest.cleaned_offset);
  if (core->options.cipher) VARVE_TRY(detail::LogAccess{*this}.attach(*core->options.cipher));

  versions.emplace(*core, recovered.has_durable_names);
  warn_of_removed_settings();
  VARVE_TRY(store_own_settings(recovered.manifest.clean));
  VARVE_TRY(detail::equalize_copies(*versions, found));
  const bool was_encrypted = recovered.manifest.encrypted;
  const bool encrypts = detail::encrypting(core->options.cipher) != nullptr;
  if (core->options.cipher && encrypts != was_encrypted)
    VARVE_TRY(versions->commit(
        detail::FactsEdit{.clean = recovered.manifest.clean, .encrypted = encrypts}));
  // Salvage cannot tell an application's own codec with that id from encryption.
  const bool has_own_codec =
      detail::find_codec(core->options.codecs, detail::encrypted_codec) != nullptr;
  encoder.emplace(core->options,
                  /*lacks_cipher=*/was_encrypted && !core->options.cipher && !has_own_codec);
  if (core->options.replicator)  // before the appender reads the manifest's flags
    VARVE_TRY(detail::LogAccess{*this}.attach(*core->options.replicator));
  appender = std::make_unique<detail::Appender>(core, *versions, *encoder, recovered.end,
                                                std::move(active), journal);
  editor = std::make_unique<detail::LogEditor>(*versions, *appender);
  maintenance = std::make_unique<detail::Maintenance>(*editor, features);
  VARVE_TRY(editor->pins.recover());
  // The log must open on a full disk too, and damaged values are reported to those who use them.
  if (recovered.has_value_file && (core->options.cipher || !recovered.manifest.has_values) &&
      !renew_values())
    VARVE_TRY(appender->check_open());
  if (!recovered.was_idle) VARVE_TRY(versions->claim_room());
  // A copy may have holes, and the values may first be used when the disk is full.
  if (recovered.has_value_file && !recovered.was_idle)
    if (const auto file = core->storage->stat(detail::values_name))
      (void)detail::reserve_file(*core->storage, detail::values_name, file->size);
  editor->reclaimer.recover(tails);
  editor->sealer.recover(report.bytes_scanned);
  maintenance->warn_of_clock_skew();
  VARVE_TRY_ASSIGN(ReplicaLog* const entries, replica ? replica->open() : nullptr);
  if (replica && !recovered.was_idle) appender->mark_end();
  appender->file_watch().start(*lock);
  VARVE_TRY(start_tasks());
  return replica ? core->options.replicator->start(*entries) : Result<void>();
}

Result<void> Log::Impl::start_tasks() {
  detail::Tasks& tasks = core->tasks;
  if (core->options.compaction) VARVE_TRY(core->options.compaction->attach({*this}));
  if (!tasks.has_threads()) return {};
  core->segments.forget_below(offset_max.value);  // what opening has mapped got no timer
  add_close_idle();
  // What matters of their errors is told to the observer and to appends.
  tasks.add(detail::Work::prepare, [this](detail::Deadline& next) {
    (void)report_failure(maintenance->prepare());
    // Without a retry, an idle log would never learn that the failure has ended.
    if (maintenance->cannot_prepare()) detail::be_called_in(next, std::chrono::seconds(1));
  });
  tasks.add(detail::Work::maintain,
            [this](detail::Deadline& next) { (void)report_failure(maintenance->run(next)); });
  tasks.add(detail::Work::free_space, [this](detail::Deadline& next) {
    editor->reclaimer.free_some(next);
    core->tell_failure();
  });
  write_out.emplace(*core, *appender);  // WritePolicy decides whether it gets work
  // For what has grown old since the log was open last, and what it did not get to remove then.
  const Options& options = core->options;
  const bool is_due = detail::forgets(options.retention) || options.delete_consumed ||
                      core->policies.roll_age().count() != 0 || editor->trimmer.has_spent() ||
                      editor->trimmer.has_deferred();
  const bool syncs = options.sync.every_bytes != 0 || options.sync.every.count() > 0;
  // Otherwise the first work starts its thread. But a thread may inherit its creator's scheduling,
  // so an application that has chosen one for the opening thread gets the threads from that.
  if (is_due || syncs || replica || editor->reclaimer.has_work() ||
      !detail::platform::has_process_scheduling())
    VARVE_TRY(detail::start_threads(tasks));
  maintenance->after_opening();
  tasks.wake(detail::Work::compact);
  core->space.note();
  if (is_due) tasks.wake(detail::Work::maintain);
  return {};
}

Result<void> Log::set_retention(const Retention& retention) {
  VARVE_TRY(impl_->check_writable());
  Options changed;
  changed.retention = retention;
  changed.segment_bytes = impl_->core->options.segment_bytes;
  changed.log_bytes_max = impl_->core->options.log_bytes_max;
  VARVE_TRY(detail::check(changed));
  const std::lock_guard lock(impl_->control);
  VARVE_TRY(impl_->check_open());
  VARVE_TRY(detail::start_threads(impl_->core->tasks));
  impl_->core->policies.set_retention(retention);
  impl_->core->tasks.wake(detail::Work::maintain);
  return impl_->store_own_settings(/*clean=*/false);
}

Result<void> Log::set_compaction(std::optional<Compaction> compaction) {
  VARVE_TRY(impl_->check_writable());
  impl_->write_queued();  // they were accepted without a check for keys
  Options changed;
  changed.compaction = std::move(compaction);
  changed.replicator = impl_->core->options.replicator;
  VARVE_TRY(detail::check(changed));
  const std::lock_guard lock(impl_->control);
  VARVE_TRY(impl_->check_open());
  VARVE_TRY(detail::start_threads(impl_->core->tasks));
  if (changed.compaction) VARVE_TRY(changed.compaction->attach({*impl_}));
  impl_->core->policies.set_compaction(std::move(changed.compaction));
  impl_->core->tasks.wake(detail::Work::maintain);
  impl_->core->tasks.wake(detail::Work::compact);
  return impl_->store_own_settings(/*clean=*/false);
}

Result<void> Log::Impl::open_reader(std::shared_ptr<StorageBackend> storage, Options options,
                                    const detail::OpenJournal* journal) {
  VARVE_TRY_ASSIGN(const detail::ReplayedView view, detail::ReplayedView::of(storage, journal));
  storage = view.storage;
  journal_damage = view.damage;
  VARVE_TRY_ASSIGN(detail::Recovered recovered, detail::recover_for_following(*storage, options));
  report = recovered.report;
  if (journal_damage) report.lost.push_back(*journal_damage);
  core = detail::new_shared<detail::LogCore>(std::move(storage), recovered.manifest.log,
                                             std::move(options));
  follower = detail::new_shared<detail::Follower>(*core, view);
  VARVE_TRY(follower->adopt(std::move(recovered)));
  core->refresher = follower;
  add_close_idle();
  return {};
}

// The timer of the segment cache. It is a task of its own, because maintenance opens segments and
// would keep them from becoming idle. Most read-only logs read little, and never need the thread.
void Log::Impl::add_close_idle() {
  core->tasks.add(detail::Work::close_idle, [this](detail::Deadline& next) {
    next = follower ? follower->close_removed() : core->segments.close_idle();
  });
}

Result<void> Log::Impl::close() {
  if (!here()) return {};
  const auto alive = in_use.lock();
  const std::lock_guard one_by_one(closing);
  if (closed_with) return *closed_with;
  const detail::Runner::Scope closes(closer);
  if (follower) {
    core->tasks.stop(detail::Work::close_idle);
    core->segments.close();
  }
  // May throw std::bad_alloc: then another call goes on.
  closed_with = appender ? close_writer() : Result<void>();
  core->closed.store(true);
  if (*closed_with)
    core->events.write(detail::events::closed, Offset{core->marks.end.load()});
  else
    core->events.write_error(detail::events::close_failed, closed_with->error());
  return *closed_with;
}

// Nobody will try again: who still waits must hear of it.
void Log::Impl::end() noexcept {
  if (!detail::guarded([&] { (void)close(); }))
    core->fail(std::make_error_code(std::errc::not_enough_memory));
}

Result<void> Log::Impl::close_writer() {
  features.close(detail::CloseStep::refuse);
  features.close(detail::CloseStep::drain);
  editor->reclaimer.drain();
  auto closed = appender->close();
  { const std::lock_guard in_progress(control); }  // later calls see that the log is closed
  { const std::lock_guard in_progress(values_mutex); }
  closed_within = in_callback();
  write_out.reset();
  core->tasks.stop_before(detail::Work::complete);
  features.close(detail::CloseStep::finish);
  maintenance->wait_for_others();  // the files are about to be another's
  if (closed) closed = editor->sealer.seal_rolled();
  if (closed && !closed_within) maintenance->at_closing();
  core->segments.close();  // Readers and Pins may keep the cache
  // The background may have just dropped segments. Closing does not wait for a backlog of them.
  if (closed && core->space.deletable().size() <= detail::removals_max)
    editor->reclaimer.remove_dropped();
  // Closing drops an empty last segment, which tells salvage where the one before it ends.
  if (closed) (void)editor->reclaimer.erase_tails(core->marks.end.load());
  auto retired = editor->sealer.retire(closed.has_value(), editor->pins);
  if (closed) closed = std::move(retired);
  editor->reclaimer.close();
  if (detail::SharedSync* const member = appender->flusher().member()) member->close();
  // Only a handler is known to have interrupted no work on the files.
  if (!closed_within || (queue() != nullptr && queue()->handles_here())) lock.reset();
  return report_failure(std::move(closed));
}

// Closes the log in place, because the handlers of queued appends may still call their Log.
void Log::Impl::destroy(std::unique_ptr<Impl>& impl) noexcept {
  // The copy that fork() made is left alone: the log and its threads are the parent's, and the
  // numbers of its descriptors may be others' by now.
  if (!impl || !impl->here()) return (void)impl.release();
  if (impl->replica && !impl->core->closed.load() &&
      detail::thread_role() == detail::ThreadRole::replicator)
    return detail::dispose_later(impl, [](Impl& log) { log.end(); });
  const bool is_closing = impl->closes_here();
  if (!is_closing) impl->end();
  if (!impl || (!is_closing && !impl->closed_within)) return impl.reset();
  const std::shared_ptr<Remains> owner = std::move(impl->remains);
  owner->impl = std::move(impl);
}

Log::Log(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Log::Log(Log&&) noexcept = default;
Log& Log::operator=(Log&& other) noexcept {
  if (this != &other) {
    Impl::destroy(impl_);
    impl_ = std::move(other.impl_);
  }
  return *this;
}
Log::~Log() { Impl::destroy(impl_); }

Result<void> Log::close() { return impl_->close(); }

}  // namespace varve::inline v0
