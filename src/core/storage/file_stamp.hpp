// The stamp of a log's directory: see StorageBackend::stamp.
#pragma once

#include <cstdint>

#include "storage/posix.hpp"

namespace varve::inline v0::detail {

// The caller of both keeps the directory's descriptor open.
std::uint64_t read_stamp(const Directory& directory);

// After an error the old stamp stays.
Result<void> replace_stamp(const Directory& directory);

}  // namespace varve::inline v0::detail
