// The file behind ReplicaLog::stage(). It holds the replicator's bytes as they are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Writes the file durably. Empty `bytes` delete it.
inline Result<void> store_staged(StorageBackend& storage, Bytes bytes) {
  if (bytes.empty()) {
    auto removed = storage.remove(staged_name);
    return removed || is_missing(removed.error()) ? Result<void>() : removed;
  }
  VARVE_TRY_ASSIGN(const auto file, storage.open(staged_name, OpenMode::create));
  auto stored = file->write_at({0}, bytes);
  if (stored) stored = file->sync();
  if (stored) return storage.sync_names();
  (void)storage.remove(staged_name);  // the disk may be full
  return stored;
}

// Returns no bytes if the file is missing or larger than any entry can be.
inline Result<std::vector<std::byte>> load_staged(StorageBackend& storage) {
  std::vector<std::byte> bytes;
  const auto file = storage.open(staged_name, OpenMode::read);
  if (!file && is_missing(file.error())) return bytes;
  if (!file) return file.error();
  VARVE_TRY_ASSIGN(const std::uint64_t size, (*file)->size());
  if (size > segment_bytes_limit) return bytes;
  bytes.resize(static_cast<std::size_t>(size));
  VARVE_TRY_ASSIGN(const std::size_t read, (*file)->read_at({0}, bytes));
  bytes.resize(read);
  return bytes;
}

}  // namespace varve::inline v0::detail
