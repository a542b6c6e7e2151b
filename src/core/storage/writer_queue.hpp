// The order in which writers get a directory's lock, among processes.
#pragma once

#include <memory>

#include "storage/posix.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Locks bytes of the directory itself, so it needs no file and no disk space. Where directories
// cannot be locked, every turn has come. The directory must outlive the result, and its descriptor
// must be open during this call.
Result<std::unique_ptr<WriterTurn>> join_writer_queue(const Directory& directory);

}  // namespace varve::inline v0::detail
