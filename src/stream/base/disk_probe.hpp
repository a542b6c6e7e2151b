// Tests a disk with a write, because an idle broker would not notice its failure.
#pragma once

#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* probe_folder = "_probe";

// Writes and syncs a small file. Blocks.
VARVE_EXPORT Result<void> write_disk_probe(Volume& volume);
// Reads that file. Blocks.
VARVE_EXPORT Result<void> read_disk_probe(Volume& volume);

}  // namespace varve::inline v0::stream
