// Snapshots of a log that is open in this process.
#pragma once

#include "varve/detail/base/mutex.hpp"
#include "varve/environment.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::detail {

// As varve::snapshot(), with `giving` held while files are shared, but not while the logger hears
// of it. The log's clock is that of `environment`; null: the system's.
Result<SnapshotReport> snapshot(StorageBackend& from, StorageBackend& to,
                                const SnapshotOptions& options, Mutex& giving,
                                Environment* environment);

// ENOTEMPTY if `to` holds anything but a lock file.
Result<void> check_empty(StorageBackend& to);

// Removes an unfinished log, its manifest first. Errors are ignored.
void remove_log_files(StorageBackend& to);

}  // namespace varve::inline v0::detail
