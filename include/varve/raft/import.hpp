// Copies a log that is not replicated into the first replica of a new group.
#pragma once

#include <filesystem>

#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::raft {

// Copies the closed log in `source`, which may be trimmed or compacted, to a new replica in
// `destination`. Offsets, timestamps, epochs, encoded batches, named pins, values and the checkpoint
// are kept, and no codec or key is needed. The positions of named readers become those of the group,
// and no longer expire. The replica is the only member of a new group, and takes the address of the
// node that opens it. Other replicas then join as usual. Like a restored log, it skips epochs.
//
// `source` is only read, and is locked meanwhile. `destination` must not exist, but its parent
// must. The replica is built in `destination` + ".importing" and renamed when it is durable, so
// after a crash either `destination` is complete or the call can be repeated. Of `options`, only
// segment_bytes, index_interval_bytes, file_mode, environment, logger, cipher and epoch are used.
// Encrypted data is copied as it is.
//
// Errors: EEXIST, Errc::locked, Errc::not_a_log, Errc::invalid_argument (`source` is a replica, or
// has more named readers than a replica can), Errc::corrupt, Errc::no_space, or the system's.
VARVE_EXPORT Result<void> import_log(const std::filesystem::path& source,
                                     const std::filesystem::path& destination,
                                     const Options& options = {});

}  // namespace varve::inline v0::raft
