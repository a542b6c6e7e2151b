// The lock of a named reader among processes.
#pragma once

#include <memory>
#include <string_view>

#include "storage/posix.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Locks two bytes of the directory itself, so it needs no file and no disk space. The directory's
// descriptor must be open.
Result<std::unique_ptr<StorageLock>> lock_reader_in(const Directory& directory,
                                                    std::string_view name);

}  // namespace varve::inline v0::detail
