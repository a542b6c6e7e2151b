// Joining snapshots of consecutive offset ranges into one log.
#pragma once

#include <functional>
#include <memory>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/snapshot.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0 {

// Returns the next snapshot, or null after the last. It is released before the next call.
using SnapshotSource = std::function<Result<std::shared_ptr<StorageBackend>>()>;

// Makes `to`, which must be empty, a log with the records of all the snapshots, from `start` on.
// Each snapshot (see SnapshotOptions::offsets) must continue the one before it. They may come from
// different logs, and may overlap if those have the same batches, as replicas do. Segments are
// copied without being verified. `epoch` is as in SnapshotOptions.
//
// Errors: Errc::invalid_argument (there is no snapshot, they are not consecutive, or one is not a
// snapshot or has a checkpoint), ENOTEMPTY, Errc::locked, Errc::no_space, those of `next`,
// or the system's. What was copied is then removed. An interrupted join has no manifest, and is
// refused as a log.
VARVE_EXPORT Result<SnapshotReport> join_snapshots(const SnapshotSource& next, StorageBackend& to,
                                                   Offset start = {},
                                                   CopyEpoch epoch = CopyEpoch::unique);

}  // namespace varve::inline v0
