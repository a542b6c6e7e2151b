// Spare files hold the disk space for a file that must be written even when the disk is full. Nobody
// reads or maps them, and their content has no meaning.
#pragma once

#include <cstdint>
#include <string_view>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Creates or enlarges the spare. Its size alone proves nothing: a copy may have holes or shared blocks.
inline Result<void> reserve_file(StorageBackend& storage, std::string_view spare,
                                 std::uint64_t bytes) {
  auto file = storage.open(spare, OpenMode::write);
  if (!file && is_missing(file.error())) file = storage.open(spare, OpenMode::create);
  return file ? (*file)->allocate(bytes) : file.error();
}

// The same, if there is space for that now. Returns whether it has grown; the caller then syncs the
// names.
inline bool keep_spare(StorageBackend& storage, std::string_view spare,
                       std::uint64_t bytes) noexcept {
  bool changed = false;
  (void)guarded([&] {
    const auto before = storage.stat(spare);
    if (!reserve_file(storage, spare, bytes) || (before && before->size >= bytes)) return;
    const auto file = storage.open(spare, OpenMode::write);
    changed = file && (*file)->sync();
  });
  return changed;
}

// See StorageFile::resize_if_exclusive.
inline Result<bool> shrink_if_exclusive(StorageBackend& storage, std::string_view name,
                                        std::uint64_t bytes) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(name, OpenMode::write));
  return file->resize_if_exclusive(bytes);
}

// Makes a spare of at most `bytes` from a file that nobody else has, and zeroes its first
// `blank_bytes`. A reader may have been interrupted between finding the old name and opening the
// file. The second check sees it if it has read the header by then. Otherwise it finds no header.
inline bool recycle_file(StorageBackend& storage, std::string_view name, std::string_view spare,
                         std::uint64_t bytes, std::uint64_t blank_bytes) {
  const auto file = storage.open(name, OpenMode::write);
  const auto is_exclusive = [&] { return (*file)->resize_if_exclusive(bytes).value_or(false); };
  return file && is_exclusive() && (*file)->write_zeros({0}, {blank_bytes}) && is_exclusive() &&
         storage.rename(name, spare);
}

// Makes an unlisted checkpoint's file the spare of the next one, unless that spare is larger.
inline bool recycle_checkpoint(StorageBackend& storage, std::string_view name) {
  const std::uint64_t bytes = storage.stat(name).value_or(FileStatus()).size;
  return bytes > storage.stat(checkpoint_spare_name).value_or(FileStatus()).size &&
         recycle_file(storage, name, checkpoint_spare_name, bytes, bytes);
}

// Makes `content` the durable content of a file that may be longer.
inline Result<void> fill_spare(StorageBackend& storage, std::string_view spare, Bytes content) {
  VARVE_TRY_ASSIGN(const auto file, storage.open(spare, OpenMode::write));
  file->drop_cache();  // a page whose write-back has failed would swallow the write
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
