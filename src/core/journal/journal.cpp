// Opens and closes a Journal, and schedules its write-backs.
#include "varve/journal.hpp"

#include <atomic>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/journal/journal_member.hpp"
#include "varve/detail/journal/lease_release.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/state/event_log.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

Result<void> check_journal_options(const JournalOptions& options) {
  const auto refuse = [](const char* why) { return Error(Errc::invalid_argument, why); };
  if (options.write_back_bytes < 64u << 10)
    return refuse("JournalOptions::write_back_bytes must be at least 65536");
  if (options.write_back_age.count() < 1 || options.write_back_age > std::chrono::hours(1))
    return refuse("JournalOptions::write_back_age must be between 1 ms and 1 hour");
  if (options.flush_bytes_max > 1u << 20)
    return refuse("JournalOptions::flush_bytes_max must be at most 1048576");
  return {};
}

std::filesystem::path resolved_directory(const std::filesystem::path& path) {
  std::error_code error;
  const auto resolved =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
  if (error) return path;
  return resolved.has_filename() ? resolved : resolved.parent_path();
}

}  // namespace
}  // namespace detail

struct Journal::Impl final : detail::OpenJournal {
  Impl(std::shared_ptr<StorageBackend> storage, JournalOptions options)
      : store(std::move(storage), std::move(options)) {}

  bool here() const noexcept { return process == detail::process_generation(); }

  [[gnu::cold]] Result<void> check_process() const override {
    if (here()) return {};
    return Error(Errc::closed,
                 "the Journal belongs to the parent process; open it again after fork()");
  }

  [[gnu::cold]] std::optional<Result<void>> read(
      const StorageBackend& log, const detail::JournalMark& mark,
      const detail::FramesVisitor& visit) const override {
    if (store.leases().renewals(mark.lease) >= mark.renewals) return store.read(mark.lease, visit);
    if (detail::path_between(log, store.storage()) != mark.path) return std::nullopt;
    return Result<void>(detail::unknown_lease());
  }

  [[gnu::cold]] Result<detail::Recovered> recover(StorageBackend& log, StorageLock& lock,
                                                  const Options& options) override {
    VARVE_TRY_ASSIGN(const detail::Replayed replayed, detail::replay_journal(log, this));
    const std::uint64_t lease = replayed.lease;
    VARVE_TRY(detail::sync_before_release(store, log, lease));
    VARVE_TRY_ASSIGN(detail::Recovered recovered,
                     detail::recover_for_writing(log, options, replayed,
                                                 store.may_resume(lease, log) ? lease : 0));
    lock.mark_recovered();
    if (recovered.manifest.journal.lease == 0)
      detail::release_leases_of(store, log, lease, detail::MovedLease::release);
    return recovered;
  }

  [[gnu::cold]] std::unique_ptr<detail::SharedSync> join(
      const std::shared_ptr<detail::OpenJournal>& self, detail::VersionSet& versions,
      detail::FlushSource& source, std::mutex& mutex, detail::FileFlusher& files) override {
    return std::make_unique<detail::JournalMember>(
        std::shared_ptr<detail::SharedFlush>(self, &shared), versions, source, mutex, files);
  }

  Result<void> write_back() {
    const std::lock_guard lock(writing_back);
    if (closed) return Errc::closed;
    warn_of_vacated_leases();
    return shared.write_back();
  }

  void flush() noexcept {
    shared.flush([] { return false; }, std::nullopt, /*gathers=*/false);
  }

  Result<void> close() {
    const std::lock_guard lock(writing_back);
    if (!closed.exchange(true)) {
      store.stop();
      store.erase_next();
      flush();                    // waits for a round that is running
      (void)shared.write_back();  // what it cannot delete stays valid
    }
    return store.close();
  }

  Result<void> start() {
    due = std::chrono::steady_clock::now() + store.options().write_back_age;
    VARVE_TRY(tasks.start(detail::Work::maintain, [this](detail::Deadline& next) {
      if (std::chrono::steady_clock::now() >= due || store.needs_write_back()) {
        (void)detail::guarded([&] { report(write_back()); });
        due = std::chrono::steady_clock::now() + store.options().write_back_age;
      }
      next = due;
    }));
    tasks.wake(detail::Work::maintain);
    return {};
  }

  // The store reports its own failure.
  void report(const Result<void>& written) const {
    if (written || written.error() == Errc::closed || written.error() == Errc::failed) return;
    detail::EventLog(store.options().logger.get(), store.storage().describe())
        .write_error(detail::events::background_failed, written.error());
  }

  std::vector<detail::UnusedLease> vacated_leases() const {
    auto leases = store.leases().unused(
        [](std::uint64_t, const detail::Lease& lease) { return !lease.frames.empty(); });
    std::erase_if(leases, [&](const auto& lease) { return !detail::is_vacated(store, lease); });
    return leases;
  }

  std::filesystem::path directory_of(const detail::UnusedLease& lease) const {
    return detail::resolved_directory(std::filesystem::path(store.storage().describe()) /
                                      lease.path);
  }

  // Not at opening, because most such leases go when their logs are opened.
  void warn_of_vacated_leases() {
    if (!store.options().logger) return;
    for (const detail::UnusedLease& lease : vacated_leases()) {
      if (!warned_of.insert(lease.id).second) continue;
      detail::EventLog(store.options().logger.get(), store.storage().describe())
          .write(detail::events::journal_keeps_records, directory_of(lease).string());
    }
  }

  detail::JournalStore store;
  detail::SharedFlush shared{store, [this] { tasks.wake(detail::Work::maintain); }};
  const std::uint32_t process = detail::process_generation();
  std::mutex writing_back;
  std::set<std::uint64_t> warned_of;  // under writing_back
  std::atomic<bool> closed{false};
  std::chrono::steady_clock::time_point due{};
  detail::Tasks tasks{store.options().background};  // last, so that it ends first
};

Result<std::shared_ptr<Journal>> Journal::open(const std::filesystem::path& directory,
                                               JournalOptions options) {
  VARVE_TRY(detail::check_journal_options(options));
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(directory, true, options.file_mode));
  return open(storage, std::move(options));
}

Result<std::shared_ptr<Journal>> Journal::open(const std::shared_ptr<StorageBackend>& storage,
                                               JournalOptions options) {
  if (!storage) return Error(Errc::invalid_argument, "Journal::open: the storage is null");
  VARVE_TRY(detail::check_journal_options(options));
  auto impl = std::make_unique<Impl>(storage, std::move(options));
  const auto opened = impl->store.open();
  if (!opened && opened.error() == Errc::corrupt)
    return detail::advised(detail::without_advice(opened.error()),
                           "; run `varve salvage` on each log that does not open without "
                           "this journal, and then delete the journal");
  if (!opened) return opened.error();
  VARVE_TRY(impl->start());
  return detail::own_shared(new Journal(std::move(impl)));
}

Journal::Journal(std::unique_ptr<Impl> impl) noexcept
    : impl_(std::move(impl)), for_logs_(impl_.get()) {}

Journal::~Journal() {
  // As with a Log, the parent's threads own it after fork().
  if (!impl_->here()) {
    [[maybe_unused]] const Impl* const kept = impl_.release();
    return;
  }
  if (impl_->tasks.runs_here())
    detail::dispose_later(impl_, [](Impl& journal) { (void)journal.close(); });
  else
    (void)detail::guarded([&] { (void)close(); });
}

void Journal::flush() noexcept {
  if (impl_->here()) impl_->flush();
}

Result<void> Journal::write_back() {
  VARVE_TRY(impl_->check_process());
  // With a thread, a call is not routine, and may be meant to remove deleted records.
  if (impl_->store.options().background != Background::manual) impl_->store.erase_next();
  return impl_->write_back();
}

Result<void> Journal::release(StorageBackend& log) {
  VARVE_TRY(impl_->check_process());
  if (impl_->closed) return Errc::closed;
  // Without a readable manifest, the segments still identify the log.
  const auto manifest = detail::load_manifest(log);
  std::optional<std::uint64_t> lease;
  if (manifest.has_value() && *manifest) lease = (*manifest)->journal.lease;
  if (lease) VARVE_TRY(detail::sync_before_release(impl_->store, log, *lease));
  detail::release_leases_of(impl_->store, log, lease, detail::MovedLease::keep);
  impl_->store.erase_next();
  VARVE_TRY(impl_->store.sync());  // also the release that closing the log has written
  if (!manifest.has_value()) return manifest.error();
  return {};
}

Result<std::vector<std::filesystem::path>> Journal::missing_logs() const {
  VARVE_TRY(impl_->check_process());
  if (impl_->closed) return Errc::closed;
  std::set<std::filesystem::path> directories;
  for (const auto& lease : impl_->vacated_leases()) directories.insert(impl_->directory_of(lease));
  return std::vector(directories.begin(), directories.end());
}

Result<void> Journal::release_missing(const std::filesystem::path& directory) {
  VARVE_TRY(impl_->check_process());
  if (impl_->closed) return Errc::closed;
  auto leases = impl_->vacated_leases();
  const std::filesystem::path wanted = detail::resolved_directory(directory);
  std::erase_if(leases, [&](const auto& lease) { return impl_->directory_of(lease) != wanted; });
  if (leases.empty())
    return Error(
        Errc::invalid_argument,
        directory.string() +
            " is not among Journal::missing_logs; use Journal::release for a log that exists");
  for (const auto& lease : leases) impl_->store.release_and_erase(lease.id);
  return impl_->store.sync();
}

Result<void> Journal::close() { return impl_->here() ? impl_->close() : Result<void>(); }

Metrics Journal::metrics() const noexcept { return impl_->store.metrics(); }

bool Journal::uses_direct_io() const noexcept { return impl_->store.uses_direct_io(); }

}  // namespace varve::inline v0
