// Snapshots of ProducerState, one file for each partition.
#pragma once

#include <string>
#include <string_view>

#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

Result<std::string> read_producer_snapshot(Volume& volume, const std::string& name);

// Atomically replaces the snapshot. It must describe committed batches only.
Result<void> store_producer_snapshot(Volume& volume, const std::string& name,
                                     std::string_view snapshot);

// A snapshot is stored when a log is created, so it shows that the partition had a folder.
Result<bool> has_producer_snapshot(Volume& volume, const std::string& name);

// Also removes the time index, which describes the same records.
VARVE_EXPORT Result<void> remove_producer_snapshot(Volume& volume, const std::string& name);

}  // namespace varve::inline v0::stream
