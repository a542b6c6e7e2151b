// The positions of a replica's named readers, for a backup from its files. The replicator's own
// record of them is opaque, so REPLICA ends with two copies in the format of PINS. They are written
// in turn, and the replica never acts on them. pin_file.cpp defines the functions.
#pragma once

#include <optional>

#include "maintenance/pin_file.hpp"

namespace varve::inline v0::detail {

// For the holder of the log's lock, which makes one call at a time.
class PositionCopies {
 public:
  // Replaces the older copy, unless the newer one has these positions. It does not sync. It does not
  // open the file if they are those of the last call.
  Result<void> write(StorageBackend& storage, LogId log, PinList positions);

 private:
  std::optional<PinList> stored_{};
};

// Returns the newer valid copy, also while a writer is running. It is empty if there is none.
// Errc::unsupported_format if a copy is of a later version.
Result<PinList> read_position_copy(StorageBackend& storage, LogId log);

}  // namespace varve::inline v0::detail
