// The writer's lock on a directory of files.
//
// It has two parts. The write lock on the file LOCK decides between writers. A read lock on the
// directory marks the writer's presence, so that deleting LOCK does not let a second writer in. The
// length of the write lock tells readers whether the writer has recovered the log.
#pragma once

#include <memory>

#include "storage/posix.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Takes the lock without waiting. Returns Errc::locked if another writer holds it.
Result<std::unique_ptr<StorageLock>> lock_directory(std::shared_ptr<const Directory> directory);

// See StorageBackend::has_running_writer. Needs only the permission to read.
bool is_locked_and_recovered(const Directory& directory);

}  // namespace varve::inline v0::detail
