// Snapshots of a log that is open in this process.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "varve/detail/base/dry_run.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/options.hpp"
#include "varve/pin.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::detail {

// The default of SnapshotOptions::time_percent while the log has a running writer.
inline constexpr std::uint32_t time_percent_beside_writer = 25;

// Returns the positions of a replica's named readers. Without it, they come from its files.
using ReaderPositions = std::function<std::vector<NamedPin>()>;

// As varve::snapshot(), for files that need no journal. `log_options` have the log's clock, codecs
// and cipher.
Result<SnapshotReport> snapshot(StorageBackend& from, StorageBackend& to,
                                const SnapshotOptions& options, const Options& log_options,
                                const ReaderPositions& readers = {});

// Rewrites the first segment of an uncommitted copy without the records below its start.
Result<void> leave_out_head(StorageBackend& copy, Manifest& manifest, const Options& log_options,
                            bool was_shared, SnapshotReport& report);

// Removes an unfinished log, its manifest first. Errors are ignored.
void remove_log_files(StorageBackend& to);

}  // namespace varve::inline v0::detail
