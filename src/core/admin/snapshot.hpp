// Snapshots of a log that is open in this process.
#pragma once

#include <cstdint>

#include "varve/detail/base/mutex.hpp"
#include "varve/environment.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::detail {

// The default of SnapshotOptions::time_percent while the log has a running writer.
inline constexpr std::uint32_t time_percent_beside_writer = 25;

// As varve::snapshot(), with `giving` held while the log's files are read, but not during the
// verification or while the logger hears of it. The log's clock is that of `environment`; null: the
// system's.
Result<SnapshotReport> snapshot(StorageBackend& from, StorageBackend& to,
                                const SnapshotOptions& options, Mutex& giving,
                                Environment* environment);

// ENOTEMPTY if `to` holds anything but a lock file.
Result<void> check_empty(StorageBackend& to);

// Removes an unfinished log, its manifest first. Errors are ignored.
void remove_log_files(StorageBackend& to);

}  // namespace varve::inline v0::detail
