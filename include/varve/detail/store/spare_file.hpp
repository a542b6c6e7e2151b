// Spare files hold the disk space for a file that must be written even when the disk is full. Nobody
// reads or maps them, and their content has no meaning.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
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

// Whether that object is the only way to the file; false in doubt. Some storages tell only when they
// shorten a file, so it may get a zero byte for the moment.
inline bool is_exclusive(StorageFile& file) {
  const auto size = file.size();
  if (!size.has_value()) return false;
  if (const auto told = file.resize_if_exclusive(*size); told.has_value()) return *told;
  if (!file.resize(*size + 1)) return false;
  if (file.resize_if_exclusive(*size).value_or(false)) return true;
  (void)file.resize(*size);
  return false;
}

// The indexes in a directory, oldest first.
inline std::vector<std::string> list_indexes(const StorageBackend& storage) {
  std::vector<std::string> names;
  for (const FileEntry& entry : storage.list().value_or(std::vector<FileEntry>()))
    if (parse_offset_name(entry.name, index_suffix)) names.push_back(entry.name);
  std::ranges::sort(names);
  return names;
}

// Makes the missing file `name` on a disk that has refused to create it, from one that the log can do
// without. The file has at most `bytes_max`, which mean nothing. Does not sync its name.
inline Result<void> take_over_file(StorageBackend& storage, std::string_view name,
                                   std::uint64_t bytes_max, const Error& refusal) {
  constexpr std::size_t indexes_max = 16;
  std::vector<std::string> spared = list_indexes(storage);
  spared.resize(std::min(spared.size(), indexes_max));
  spared.emplace(spared.begin(), spare_name);
  spared.emplace_back(checkpoint_spare_name);
  for (const std::string& one : spared) {
    {
      const auto file = storage.open(one, OpenMode::write);
      if (!file || !is_exclusive(**file)) continue;
      if ((*file)->size().value_or(0) > bytes_max && !(*file)->resize(bytes_max)) continue;
    }
    // Another process may have made it meanwhile.
    if (storage.stat(name) || storage.rename(one, name)) return {};
    (void)storage.remove(one);  // which leaves room in the directory for the next attempt
  }
  if (storage.stat(name)) return {};
  const auto created = storage.open(name, OpenMode::create);
  if (created) return {};
  if (created.error() != Errc::no_space) return created.error();
  return advised(without_advice(refusal),
                 "; the log needs this file and has none to spare: delete or move another file on "
                 "that disk, and try again");
}

// Takes the writer's lock. Its file may be missing on a full disk.
inline Result<std::unique_ptr<StorageLock>> lock_log(StorageBackend& storage) {
  auto locked = storage.lock();
  if (locked || locked.error() != Errc::no_space || storage.stat(lock_name)) return locked;
  VARVE_TRY(take_over_file(storage, lock_name, 0, locked.error()));
  return storage.lock();
}

// Makes a spare of at most `bytes` from a file that nobody else has, and zeroes its first
// `blank_bytes`. A reader may have been interrupted between finding the old name and opening the
// file. The second check sees it if it has read the header by then. Otherwise it finds no header.
inline bool recycle_file(StorageBackend& storage, std::string_view name, std::string_view spare,
                         std::uint64_t bytes, std::uint64_t blank_bytes) {
  const auto file = storage.open(name, OpenMode::write);
  const auto is_alone = [&] { return (*file)->resize_if_exclusive(bytes).value_or(false); };
  return file && is_alone() && (*file)->write_zeros({0}, {blank_bytes}) && is_alone() &&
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
