// Which names in a broker's directory are the broker's.
#pragma once

#include <string_view>

#include "varve/export.hpp"

namespace varve::inline v0::stream {

// TOPIC-PARTITION.ID
VARVE_EXPORT bool is_partition_folder(std::string_view name);

// Returns the test for the files of a folder that count towards DiskLimits::bytes_max, or null if
// the folder does not count.
using FileFilter = bool (*)(std::string_view name);
FileFilter budgeted_files(std::string_view folder);

}  // namespace varve::inline v0::stream
