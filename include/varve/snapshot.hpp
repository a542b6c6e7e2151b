// Snapshots: a log as it is at one moment, as a log of its own. What backups are made of.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

#include "varve/export.hpp"
#include "varve/logger.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

struct SnapshotOptions {
  // Hard-link sealed segments and the checkpoint instead of copying them, if the storage can. That
  // takes no space, but both names stand for the same bytes, so damage to one is damage to both.
  // They also share owner and mode: chown of the copy is chown of the log.
  bool share = false;

  // The share of the time that the work may take, in percent (1 to 100). It pauses in between, so
  // that appends get the disk. nullopt: 25 if the log has a running writer, and otherwise 100.
  std::optional<std::uint32_t> time_percent{};

  // Bytes done, of all there are; first for the copy, and then for its verification.
  Progress progress{};

  // Hears how it went; borrowed during the call. Null: of a log that is open, Options::logger does.
  Logger* logger = nullptr;

  // The mode of the copied files if the target is a directory: see Options::file_mode. nullopt:
  // 0600. Hard links keep the mode of the original.
  std::optional<std::uint32_t> file_mode{};

  // Takes only the segments that hold these offsets. The snapshot starts at `offsets->begin` and
  // ends where the last of those segments ends. Errors: Errc::offset_out_of_range if the range is
  // empty or the log does not hold all of it. Such a snapshot has no named pins, values or
  // checkpoint. nullopt: the whole log.
  std::optional<OffsetRange> offsets{};

  // Check every byte of the copy, as verify() does. False: sealed segments and the checkpoint are
  // taken unread, with any damage that they have.
  bool verify = true;

  CopyEpoch epoch = CopyEpoch::unique;
};

struct RestoreOptions {
  Progress progress{};       // verifying, copying and verifying again each tell their own
  Logger* logger = nullptr;  // hears how it went; borrowed during the call

  // The mode of the restored files if the target is a directory: see Options::file_mode.
  std::optional<std::uint32_t> file_mode{};

  CopyEpoch epoch = CopyEpoch::unique;
};

struct SnapshotReport {
  OffsetRange offsets{};  // of the records in it
  std::uint64_t segments = 0;
  std::uint64_t shared = 0;        // of these
  std::uint64_t bytes = 0;         // of all segments
  std::uint64_t bytes_copied = 0;  // what was not shared
};

// Makes `to`, which must be empty (hidden entries are ignored), a log with the records that can be
// read in `from` now, and with its checkpoint, pins and values. The copy is verified, durable and
// closed properly. Changes nothing in `from`, and works beside a writer, who does not wait for it;
// what that truncates meanwhile may be left out, and a suffix truncation can make the copy begin
// again. Segments that the writer removes during the copy take disk space until they are copied. See
// Log::snapshot for a log that is open.
//
// Errors: Errc::corrupt (the log or its copy is damaged), EAGAIN (a writer replaced segments
// whenever they were looked for), ENOTEMPTY, Errc::locked, Errc::invalid_argument (options),
// Errc::unsupported_format, Errc::no_space or the system's own; `to` is then as empty as it was, but
// for its lock and what could not be removed. A snapshot that was interrupted has no manifest, and is
// refused as a log.
VARVE_EXPORT Result<SnapshotReport> snapshot(StorageBackend& from, StorageBackend& to,
                                             const SnapshotOptions& options = {});

// The same of directories; `to` is made if it is missing.
VARVE_EXPORT Result<SnapshotReport> snapshot(const std::filesystem::path& from,
                                             const std::filesystem::path& to,
                                             const SnapshotOptions& options = {});

// Makes `to`, which must be empty, the log that `backup` holds. Shares nothing with it, and
// verifies every byte of both: a backup that is damaged is refused (Errc::corrupt) before anything
// is written, and a copy that does not verify is removed. Errors: as snapshot(), and
// Errc::not_a_log.
VARVE_EXPORT Result<SnapshotReport> restore(StorageBackend& backup, StorageBackend& to,
                                            const RestoreOptions& options = {});

// The same of directories; `to` is made if it is missing, as by open_restore_target().
VARVE_EXPORT Result<SnapshotReport> restore(const std::filesystem::path& backup,
                                            const std::filesystem::path& to,
                                            const RestoreOptions& options = {});

}  // namespace varve::inline v0
