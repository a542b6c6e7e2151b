// Restores, verifies and salvages a broker's directory, one log at a time.
#include <utility>

#include "stream/backup/backup_contents.hpp"
#include "stream/backup/backup_target.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/log.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::stream {
namespace {

bool lacks_log(const Error& error) {
  return detail::is_missing(error) || error == varve::Errc::not_a_log;
}

Damage folder_damage(const std::string& folder, std::string what) {
  Damage damage;
  damage.file = folder;
  damage.what = std::move(what);
  return damage;
}

Result<VerifyReport> verify_folder(const std::filesystem::path& directory,
                                   const std::string& folder) {
  if (counts_as_empty_log(directory, folder)) return VerifyReport();
  auto report = verify(directory / folder);
  if (report && report->intact()) return report;
  VARVE_TRY_ASSIGN(const auto expected, log_folders(directory));
  if (!expected.contains(folder)) return VerifyReport();  // a running broker has deleted it
  if (report || (!lacks_log(report.error()) && report.error() != varve::Errc::corrupt))
    return report;
  return VerifyReport{.damage = {folder_damage(folder, report.error().message())}};
}

// Salvage would take the replica out of its group, and lose records that the others still have.
Result<SalvagedFolder> salvage_replica(const std::filesystem::path& directory,
                                       const std::string& folder) {
  if (folder == "_node")
    return SalvagedFolder{folder, {}, "start the node with an empty directory to replace it"};
  const std::string name = "_salvaged." + folder;
  // An earlier copy may have records that the replica has lost since.
  std::filesystem::path copy = directory / name;
  for (int n = 2; path_exists(copy); ++n) copy = directory / (name + "." + std::to_string(n));
  std::error_code error;
  std::filesystem::copy(directory / folder, copy, error);
  if (error) return Error(error, "copying to " + copy.string());
  VARVE_TRY_ASSIGN(SalvageReport report, salvage(copy));
  return SalvagedFolder{folder, std::move(report),
                        "start the node to repair this replica from the others; in case there are "
                        "none, its readable records are in " +
                            copy.string()};
}

Result<void> create_empty_log(const std::shared_ptr<StorageBackend>& storage) {
  VARVE_TRY_ASSIGN(Log log, Log::open(storage));
  return log.close();
}

Result<SalvagedFolder> salvage_folder(const std::filesystem::path& directory,
                                      const std::string& folder) {
  // Salvaging the journal would hide its loss from the logs that need it.
  if (folder == shared_journal)
    return SalvagedFolder{folder, {}, "start and stop the broker, then delete this folder"};
  if (directory_kind(directory) == DirectoryKind::node) return salvage_replica(directory, folder);
  // An open transaction may lose records.
  VARVE_TRY(store_small_file(directory / copy_stamp, "", std::nullopt));
  std::error_code ignored;
  std::filesystem::remove(directory / backup_stamp, ignored);
  VARVE_TRY_ASSIGN(const auto storage, open_restore_target(directory / folder));
  if (is_blank_folder(directory, folder)) {
    if (folder == metadata_table) VARVE_TRY(create_empty_log(storage));
    return SalvagedFolder{folder, {true, 0, {folder_damage(folder, "the whole log is missing")}}};
  }
  VARVE_TRY_ASSIGN(SalvageReport report, salvage(*storage));
  return SalvagedFolder{folder, std::move(report)};
}

Result<std::uint64_t> restore_folder(Volume& from, const std::string& folder,
                                     BackupTarget& target) {
  VARVE_TRY_ASSIGN(const auto to, target.add(folder));
  // Without it, the broker reads the producers' state from the log.
  if (const auto producers = read_producer_snapshot(from, folder))
    VARVE_TRY(target.add_producers(folder, *producers));
  VARVE_TRY_ASSIGN(const CacheMark mark, read_cache_mark(from, folder));
  VARVE_TRY(target.add_epochs(folder, mark.epochs));
  if (counts_as_empty_log(from.describe(), folder)) return std::uint64_t{0};
  const auto source = from.open(folder, false);
  const auto copied =
      source.has_value() ? restore(**source, *to, {.epoch = CopyEpoch::next}) : source.error();
  if (copied) return copied->bytes;
  if (!lacks_log(copied.error())) return copied.error();
  return Error(varve::Errc::corrupt, from.describe() + "/" + folder + " is missing");
}

// Keeps a broker from changing a directory while it is copied. One that is read-only here cannot be
// locked, and may be writable elsewhere. There it notices a broker instead.
class StoppedBroker {
 public:
  static Result<StoppedBroker> hold(const std::filesystem::path& directory) {
    StoppedBroker held(directory);
    auto lock = lock_broker(directory);
    if (!lock.has_value() && lock.error() == varve::Errc::locked) return lock.error();
    if (lock.has_value()) held.lock_ = *std::move(lock);
    VARVE_TRY(held.check());
    return held;
  }

  // Errors: varve::Errc::locked if a broker is running, or has started since hold().
  Result<void> check() const {
    if (lock_) return {};
    const auto metadata = open_file_storage(directory_ / metadata_table, false);
    if (!(metadata && (*metadata)->has_running_writer()) && stamps() == stamps_) return {};
    return Error(varve::Errc::locked, "a broker is using " + directory_.string());
  }

 private:
  explicit StoppedBroker(std::filesystem::path directory)
      : directory_(std::move(directory)), stamps_(stamps()) {}

  // Each start makes a new one.
  std::set<std::string> stamps() const {
    return names_in((directory_ / copy_stamp).parent_path()).value_or(std::set<std::string>());
  }

  std::filesystem::path directory_;
  std::set<std::string> stamps_;
  std::unique_ptr<StorageLock> lock_;
};

Result<BackupReport> copy_broker_files(const std::filesystem::path& from,
                                       const std::filesystem::path& to, const Progress& progress,
                                       std::optional<std::uint32_t> file_mode, const char* stamp) {
  if (directory_kind(from) == DirectoryKind::node) {
    return Error(varve::Errc::invalid_argument,
                 from.string() +
                     " has only one node's part of a cluster; copy the running cluster "
                     "with 'varve backup --broker HOST:PORT TO'");
  }
  VARVE_TRY_ASSIGN(const StoppedBroker stopped, StoppedBroker::hold(from));
  VARVE_TRY_ASSIGN(auto folders, log_folders(from));
  folders.erase(shared_journal);  // the copy of each log includes its part
  VARVE_TRY_ASSIGN(const auto source, open_file_volume(from));
  VARVE_TRY(open_restore_target(to, file_mode));
  BackupTarget target(to, file_mode);
  VARVE_TRY(target.open());
  BackupReport report;
  for (const std::string& folder : folders) {
    VARVE_TRY_ASSIGN(const std::uint64_t size, restore_folder(*source, folder, target));
    report.bytes += size;
    ++report.logs;
    if (progress) progress(report.logs, folders.size());
  }
  if (auto contents = read_contents(from))
    VARVE_TRY(store_contents(to, *std::move(contents), file_mode));
  VARVE_TRY(stopped.check());
  if (path_exists(from / backup_stamp) && std::string_view(stamp) != backup_stamp)
    VARVE_TRY(store_small_file(to / backup_stamp, "", file_mode));
  VARVE_TRY(target.commit(stamp, folders));
  return report;
}

}  // namespace

Result<BackupReport> restore_broker(const std::filesystem::path& from,
                                    const std::filesystem::path& to, const Progress& progress,
                                    std::optional<std::uint32_t> file_mode) {
  return copy_broker_files(from, to, progress, file_mode, copy_stamp);
}

Result<BackupReport> backup_stopped_broker(const std::filesystem::path& from,
                                           const std::filesystem::path& to,
                                           const Progress& progress,
                                           std::optional<std::uint32_t> file_mode) {
  return copy_broker_files(from, to, progress, file_mode,
                           path_exists(from / backup_stamp) ? backup_stamp : stopped_backup_stamp);
}

Result<std::vector<VerifiedFolder>> verify_broker(const std::filesystem::path& directory,
                                                  const Progress& progress) {
  VARVE_TRY_ASSIGN(const auto folders, log_folders(directory));
  std::vector<VerifiedFolder> all;
  for (const std::string& folder : folders) {
    VARVE_TRY_ASSIGN(VerifyReport report, verify_folder(directory, folder));
    all.push_back({folder, std::move(report)});
    if (progress) progress(all.size(), folders.size());
  }
  return all;
}

Result<std::vector<SalvagedFolder>> salvage_broker(const std::filesystem::path& directory,
                                                   const Progress& progress) {
  VARVE_TRY_ASSIGN(const auto folders, log_folders(directory));
  if (folders.contains(metadata_table) && !path_exists(directory / metadata_table))
    VARVE_TRY(open_restore_target(directory / metadata_table));  // for the lock
  VARVE_TRY_ASSIGN(auto lock, lock_broker(directory));
  VARVE_TRY_ASSIGN(const auto verified, verify_broker(directory, progress));
  std::vector<SalvagedFolder> all;
  for (const VerifiedFolder& one : verified) {
    if (one.report.intact()) continue;
    if (one.folder == metadata_table) lock.reset();  // salvage() takes the same lock
    VARVE_TRY_ASSIGN(SalvagedFolder salvaged, salvage_folder(directory, one.folder));
    all.push_back(std::move(salvaged));
    if (lock) continue;
    VARVE_TRY_ASSIGN(lock, lock_broker(directory));
  }
  return all;
}

}  // namespace varve::inline v0::stream
