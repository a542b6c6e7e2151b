// Backs up, restores, verifies and salvages a whole broker. See docs/operations/recovery.md.
//
//   varve::stream::backup(broker, "/backup/monday").value();
//   varve::stream::restore_broker("/backup/monday", "data").value();
//
// All functions block. Any thread may call them, except those of a broker.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/inspect.hpp"
#include "varve/result.hpp"
#include "varve/salvage.hpp"

namespace varve::inline v0::stream {

class Broker;

struct BackupOptions {
  // The share of the time that copying may take, in percent (1 to 100).
  std::uint32_t time_percent = 25;
  // The longest that commits of transactions may wait for the backup; 1 ms to one minute.
  std::chrono::milliseconds pause_max = std::chrono::seconds(10);
  // How long to wait for a partition, the coordinator or the channel to become available again.
  std::chrono::milliseconds retry_time = std::chrono::seconds(45);
  // The mode of the files; see Options::file_mode. nullopt: 0600.
  std::optional<std::uint32_t> file_mode{};
  // Gets the partitions that are copied and their total, on the calling thread.
  Progress progress{};
  // Polled on the calling thread. If it returns true, the backup fails with ECANCELED.
  std::function<bool()> is_cancelled{};
  // If set, the backup fails unless the node that it asks runs in this directory.
  std::filesystem::path directory{};
  // An earlier backup, which is only read. Records that it has, by their checksums, are not
  // transferred again. The new backup is complete without it.
  std::filesystem::path previous{};
  // Hard-link unchanged segments of `previous` where possible, instead of copying them. Both backups
  // then share their bytes, owner and mode, so damage to one is damage to both.
  bool share = false;
  // Also copy the records of tiered topics that are only in the object store. Objects that `previous`
  // has are not read again. If it is cleared, backup_omissions() says what the backup lacks.
  bool include_archived = true;
  // After an error, leave what was copied in the target, so that the next call continues with it.
  bool keep_incomplete = false;
};

struct BackupReport {
  std::uint64_t logs = 0;   // tables, and partitions that have had records
  std::uint64_t bytes = 0;  // of their segments
};

// Copies a running broker, or the whole cluster of a node, into `to`: topics, records, groups,
// transactions, users, ACLs and quotas. The result is the verified and durable directory of a single
// broker. It has all that was acknowledged before the call, and each transaction is committed in it
// either whole or not at all. Encrypted data stays encrypted. If a node restarts or a leader changes
// meanwhile, the backup continues with what it has copied. If a node runs short of disk space, the
// backup stops holding back retention there, and may move to a later point in time.
//
// `to` must be missing, empty, or left by an interrupted call. After an error it is empty, unless
// BackupOptions::keep_incomplete is set.
//
// Errors: ENOTEMPTY, varve::Errc::locked (another call writes to `to`), varve::Errc::corrupt,
// varve::Errc::invalid_argument, EAGAIN (repeated attempts made no progress), ECANCELED,
// Errc::policy_violation (too many backups are running), the error of a partition that stays
// unavailable, or the system's.
VARVE_EXPORT Result<BackupReport> backup(const Broker& broker, const std::filesystem::path& to,
                                         const BackupOptions& options = {});

// Delivers a request to answer_backup() in another process, and returns the response. Requests may
// be repeated, and may go to any node. Errors for which is_retriable() holds are retried.
using BackupChannel = std::function<Result<std::string>(const std::string& request)>;

// As backup(), for a broker in another process. Other errors of `channel` are passed on.
VARVE_EXPORT Result<BackupReport> backup_through(const BackupChannel& channel,
                                                 const std::filesystem::path& to,
                                                 const BackupOptions& options = {});

// The broker's end of a BackupChannel. The sender can read all data, so authorize it first. Errors:
// Errc::invalid_request, Errc::unsupported_version, Errc::broker_not_available.
VARVE_EXPORT Result<std::string> answer_backup(const Broker& broker, const std::string& request);

// Copies a backup, or a stopped single broker, into `to`, and verifies both. It needs no key. `to`
// is as for backup(). The first broker that opens it fences all transactional producers. `progress`
// counts logs.
//
// Errors: varve::Errc::corrupt (also for an interrupted backup), varve::Errc::locked (a broker runs
// in `from`), varve::Errc::invalid_argument (not a single broker's), ENOTEMPTY, or the system's.
VARVE_EXPORT Result<BackupReport> restore_broker(const std::filesystem::path& from,
                                                 const std::filesystem::path& to,
                                                 const Progress& progress = {},
                                                 std::optional<std::uint32_t> file_mode = {});

// The same, but the result is a backup: no broker starts on it, because retention would change it.
VARVE_EXPORT Result<BackupReport> backup_stopped_broker(
    const std::filesystem::path& from, const std::filesystem::path& to,
    const Progress& progress = {}, std::optional<std::uint32_t> file_mode = {});

// Records of one partition that a backup lacks, because they were only in the object store.
struct BackupOmission {
  std::string folder{};  // of the partition: TOPIC-PARTITION.ID
  OffsetRange offsets{};
  // False for the copy of a stopped broker, and for a backup without a list of its contents. Those
  // do not say where the archive began, so some or all of the offsets may have been deleted before.
  bool is_certain = true;
};

// What a backup lacks, or a directory that was restored from it and has not been started. A broker
// reads those records from its store for as long as they are there. The result is empty for a
// complete backup, and for a directory on which a broker has run. It needs no key. Errors:
// varve::Errc::invalid_argument, varve::Errc::corrupt, as for verify_broker(), or the system's.
VARVE_EXPORT Result<std::vector<BackupOmission>> backup_omissions(
    const std::filesystem::path& backup);

enum class DirectoryKind : std::uint8_t {
  other,       // such as a single log, or nothing
  broker,      // a single broker, or a backup
  node,        // a node of a cluster
  incomplete,  // a backup or a restore that has not finished
};

VARVE_EXPORT DirectoryKind directory_kind(const std::filesystem::path& directory);

// Whether a process has the broker or node in `directory` open. It briefly takes their lock.
VARVE_EXPORT bool is_broker_running(const std::filesystem::path& directory);

struct VerifiedFolder {
  std::string folder{};
  VerifyReport report{};  // a missing folder counts as damage
};

// Verifies each log of a broker, a node or a backup, also while it is running. It needs no key.
// `progress` counts logs. Errors: varve::Errc::invalid_argument (DirectoryKind::other),
// varve::Errc::corrupt (DirectoryKind::incomplete), or those of verify().
VARVE_EXPORT Result<std::vector<VerifiedFolder>> verify_broker(
    const std::filesystem::path& directory, const Progress& progress = {});

struct SalvagedFolder {
  std::string folder{};
  SalvageReport report{};
  std::string advice{};  // what the operator must still do; empty if the folder is usable again
};

// Salvages each damaged log of a stopped broker, and returns those. The next start fences all
// transactional producers. A node's logs stay unchanged, because its cluster repairs them without
// loss; their readable records are saved as plain logs in `_salvaged.FOLDER`. It can be repeated
// after an interruption. Errors: varve::Errc::locked, or those of verify_broker() and salvage().
VARVE_EXPORT Result<std::vector<SalvagedFolder>> salvage_broker(
    const std::filesystem::path& directory, const Progress& progress = {});

}  // namespace varve::inline v0::stream
