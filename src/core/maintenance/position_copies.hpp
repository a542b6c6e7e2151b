// The positions of a replica's named readers, for a backup from its files. The replicator's own
// record of them is opaque, so REPLICA ends with two copies in the format of PINS. They are written
// in turn, and the replica never acts on them. pin_file.cpp defines the functions.
#pragma once

#include "maintenance/pin_file.hpp"

namespace varve::inline v0::detail {

// Replaces the older copy, unless the newer one has these positions. It does not sync. The caller
// holds the log's lock, and makes one call at a time.
Result<void> write_position_copy(StorageBackend& storage, LogId log, const PinList& positions);

// Returns the newer valid copy, also while a writer is running. It is empty if there is none.
Result<PinList> read_position_copy(StorageBackend& storage, LogId log);

}  // namespace varve::inline v0::detail
