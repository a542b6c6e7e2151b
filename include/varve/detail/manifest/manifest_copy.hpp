// One of the two files that each hold a copy of the manifest. See docs/internals/format.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {

// A copy has at least this size.
inline constexpr std::uint64_t manifest_page_bytes = 4096;

// The size of a copy for a log with that many segments, and some more segments and epochs.
inline std::uint64_t manifest_room(const ManifestFacts& facts, std::size_t segments) noexcept {
  return whole_pages(
      2048 + facts.journal.path.size() + clock_entry_bytes * facts.clock.steps.size() +
      (manifest_segment_bytes + manifest_replaced_bytes) * segments +
      manifest_epoch_bytes * facts.epochs.size() + manifest_dropped_bytes * facts.dropped.size());
}

// Of at least the first 40 bytes of a manifest.
inline std::uint32_t version_of(Bytes head) noexcept {
  return load_le<std::uint32_t>(head.data() + 8);
}
inline LogId log_of(Bytes head) noexcept {
  return {load_le<std::uint64_t>(head.data() + 16), load_le<std::uint64_t>(head.data() + 24)};
}
inline std::uint64_t generation_of(Bytes head) noexcept {
  return load_le<std::uint64_t>(head.data() + 32);
}

// Gives an encoded manifest that generation, and enlarges it to `size`. Every release looks for the
// checksum at the end of the file, and refuses an unknown version only if that matches.
inline std::vector<std::byte> padded_manifest(std::vector<std::byte> encoded,
                                              std::uint64_t generation, std::uint64_t size) {
  encoded.resize(encoded.size() - manifest_check_bytes);
  encoded.resize(static_cast<std::size_t>(size));
  store_le(encoded.data() + 12, static_cast<std::uint32_t>(size));
  store_le(encoded.data() + 32, generation);
  const Bytes checked = Bytes(encoded).first(encoded.size() - manifest_check_bytes);
  store_le(encoded.data() + checked.size(), checksum(checked));
  return encoded;
}

// The undamaged manifest with which a file begins, or nothing. Reserved room may follow it.
inline Bytes manifest_in(Bytes file) noexcept {
  if (is_whole_manifest(file)) return file;
  if (file.size() < manifest_fixed_bytes) return {};
  const std::size_t size = load_le<std::uint32_t>(file.data() + 12);
  return size < file.size() && is_whole_manifest(file.first(size)) ? file.first(size) : Bytes();
}

// A file as it was read.
struct ManifestCopy {
  std::string_view name{};
  bool exists = false;
  std::vector<std::byte> file{};
  std::vector<std::byte> manifest{};  // empty if the file has no intact one

  bool is_intact() const noexcept { return !manifest.empty(); }
  bool operator==(const ManifestCopy&) const = default;
};

inline Result<ManifestCopy> read_manifest_copy(StorageBackend& storage, std::string_view name) {
  ManifestCopy copy{name};
  const auto file = storage.open(name, OpenMode::read);
  if (!file && is_missing(file.error())) return copy;
  if (!file && file.error().code() == std::errc::too_many_symbolic_link_levels)
    return damage_error(
        std::string(name),
        "a symbolic link is in the place of a log file; move it out of the directory");
  if (!file) return file.error();
  copy.exists = true;
  VARVE_TRY_ASSIGN(const std::uint64_t size, (*file)->size());
  if (size > manifest_bytes_max) return copy;
  copy.file.resize(static_cast<std::size_t>(size));
  VARVE_TRY_ASSIGN(const std::size_t read, (*file)->read_at({0}, copy.file));
  copy.file.resize(read);
  const Bytes manifest = manifest_in(copy.file);
  copy.manifest.assign(manifest.begin(), manifest.end());
  return copy;
}

// An error is no longer transient once the disk may have the new manifest.
inline Result<void> in_doubt(Result<void> result) {
  if (result || !is_transient(result.error())) return result;
  return Error(
      std::make_error_code(std::errc::io_error),
      "MANIFEST: the new version is in place but not durable (" + result.error().message() + ")");
}

inline Result<void> sync_copy(StorageFile& file) noexcept {
  return keep_failure([&] { return in_doubt(file.sync()); });
}

// A lack of descriptors keeps the sync from starting; after any other error, names may be lost.
inline Result<void> sync_copy_names(StorageBackend& storage) noexcept {
  return keep_failure([&] {
    auto synced = storage.sync_names();
    const bool began =
        synced || (synced.error().code() != std::errc::too_many_files_open &&
                   synced.error().code() != std::errc::too_many_files_open_in_system);
    return began ? in_doubt(std::move(synced)) : synced;
  });
}

// Opens a copy for overwriting. A file that is read-only or has another hard link is replaced first.
inline Result<std::unique_ptr<StorageFile>> open_own_copy(StorageBackend& storage,
                                                          std::string_view name) {
  auto file = storage.open(name, OpenMode::write);
  if (file || (file.error().code() != std::errc::too_many_links &&
               file.error().code() != std::errc::permission_denied))
    return file;
  VARVE_TRY_ASSIGN(const ManifestCopy copy, read_manifest_copy(storage, name));
  VARVE_TRY(write_new_file(storage, manifest_new_name, copy.file));
  VARVE_TRY(storage.rename(manifest_new_name, name));
  VARVE_TRY(keep_failure([&] { return in_doubt(storage.sync_names()); }));
  return storage.open(name, OpenMode::write);
}

// Makes sure that the disk has the copy, although its writer may have been killed or seen a write
// fail. It may be the last good one, so it is written again only if the disk has other bytes.
inline Result<void> secure_copy(StorageBackend& storage, const ManifestCopy& copy) {
  VARVE_TRY_ASSIGN(auto file, storage.open(copy.name, OpenMode::read));
  VARVE_TRY(sync_copy(*file));
  auto checked = check_pages(*file, {0}, copy.file);
  if (checked || is_transient(checked.error())) return checked;
  VARVE_TRY_ASSIGN(file, open_own_copy(storage, copy.name));
  return keep_failure([&] { return in_doubt(store_checked(*file, {0}, copy.file)); });
}

}  // namespace varve::inline v0::detail
