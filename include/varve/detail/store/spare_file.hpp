// Spare files hold the disk space for a file that must be written even when the disk is full. Nobody
// reads or maps them, and their content has no meaning.
#pragma once

#include <cstdint>
#include <string_view>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Creates or enlarges the spare, if there is space for that now. Returns whether it did; the caller
// then syncs the names.
inline bool keep_spare(StorageBackend& storage, std::string_view spare,
                       std::uint64_t bytes) noexcept {
  bool changed = false;
  (void)guarded([&] {
    const auto status = storage.stat(spare);
    if (status ? status->size >= bytes : !is_missing(status.error())) return;
    const auto file = storage.open(spare, status ? OpenMode::write : OpenMode::create);
    changed = file && (*file)->allocate(bytes) && (*file)->sync();
  });
  return changed;
}

// Makes `content` the durable content of a file that may be longer.
inline Result<void> fill_spare(StorageBackend& storage, std::string_view spare, Bytes content) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(spare, OpenMode::write));
  VARVE_TRY(file->write_at({0}, content));
  VARVE_TRY(file->resize(content.size()));
  return file->sync();
}

// The same for a new file, which is deleted again after an error.
inline Result<void> write_new_file(StorageBackend& storage, std::string_view name, Bytes content) {
  VARVE_TRY_ASSIGN(auto file, storage.open(name, OpenMode::create));
  auto written = file->write_at({0}, content);
  if (written) written = file->sync();
  file.reset();
  if (!written) (void)storage.remove(name);  // the disk may be full
  return written;
}

}  // namespace varve::inline v0::detail
