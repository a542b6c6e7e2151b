// Loads and stores a log's manifest.
//
// MANIFEST and MANIFEST.2 each hold a copy, and are overwritten in place. A commit writes and syncs
// the file of its generation's parity, and then writes the other one, which it syncs only for a
// clean manifest. So equal copies prove the first sync, and the two files take turns to be durable.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_copy.hpp"
#include "varve/detail/manifest/old_manifest.hpp"
#include "varve/observer.hpp"

namespace varve::inline v0::detail {

// The two files as they were read.
struct ManifestFiles {
  std::array<ManifestCopy, 2> copies{};

  static Result<ManifestFiles> read(StorageBackend& storage) {
    ManifestFiles files;
    auto& [first, second] = files.copies;
    VARVE_TRY_ASSIGN(first, read_manifest_copy(storage, manifest_name));
    const std::uint32_t version = first.is_intact() ? version_of(first.manifest) : manifest_version;
    // Converting a log renames MANIFEST.spare. If that is back, an old copy was restored over the log.
    const bool is_unconverted = version < manifest_version && storage.stat(manifest_spare_name);
    // Such a manifest decides alone, as do a pointer, a ring and a later version.
    if (manifest_head_bytes(version) != 0 && !is_unconverted) {
      VARVE_TRY_ASSIGN(second, read_manifest_copy(storage, manifest_second_name));
      // A file that was MANIFEST.spare, and has not been written since.
      if (second.is_intact() && version_of(second.manifest) < manifest_version)
        second.manifest.clear();
    }
    if (version == manifest_pointer_version ||
        (first.exists && !first.is_intact() && !second.exists)) {
      VARVE_TRY_ASSIGN(second, read_manifest_slots(storage, first.manifest));
      first.manifest.clear();
    }
    return files;
  }

  bool are_equal() const noexcept {
    return copies[0].is_intact() && copies[0].manifest == copies[1].manifest;
  }

  // The index of the copy that has the log's manifest. Of equal copies, the one that was synced.
  std::size_t newest_index() const noexcept {
    if (!copies[0].is_intact() || !copies[1].is_intact()) return copies[1].is_intact() ? 1 : 0;
    const std::uint64_t generation = generation_of(copies[0].manifest);
    if (are_equal()) return generation % 2;
    return generation_of(copies[1].manifest) > generation ? 1 : 0;
  }
  const ManifestCopy& newest() const noexcept { return copies[newest_index()]; }
  const ManifestCopy& other() const noexcept { return copies[1 - newest_index()]; }

  Result<std::optional<Manifest>> decode() const {
    const auto& [first, second] = copies;
    if (!first.exists && !second.exists) return std::optional<Manifest>();
    if (!newest().is_intact()) return bad_manifest("all of its copies are damaged or missing");
    if (first.is_intact() && second.is_intact() &&
        log_of(first.manifest) != log_of(second.manifest))
      return bad_manifest("one of its two copies belongs to another log");
    VARVE_TRY_ASSIGN(Manifest manifest, decode_manifest(newest().manifest));
    return std::optional<Manifest>(std::move(manifest));
  }

  // The copy that is missing, damaged or torn beside an intact one. Old logs have only one.
  std::optional<Damage> damaged_copy() const {
    if (other().is_intact() || !newest().is_intact() ||
        version_of(newest().manifest) != manifest_version)
      return std::nullopt;
    return Damage{.file = std::string(other().name),
                  .end = {other().file.size()},
                  .what = other().exists ? "this copy of the manifest is damaged or torn"
                                         : "this copy of the manifest is missing"};
  }

  bool operator==(const ManifestFiles&) const = default;
};

// One commit. Only the holder of the log's lock may make it.
class ManifestCommit {
 public:
  // The newest copy in `found` is intact.
  ManifestCommit(StorageBackend& storage, const ManifestFiles& found) noexcept
      : storage_(storage), found_(found), kept_(found.newest_index()) {}

  // `has_durable_names`: this process has synced the directory since both files are in it.
  Result<void> run(Manifest& manifest, bool has_durable_names) {
    if (!found_.are_equal()) VARVE_TRY(secure_copy(storage_, found_.newest()));
    if (found_.newest().name == manifest_spare_name) VARVE_TRY(leave_slots());
    for (std::size_t i = 0; i < files_.size(); ++i) {
      VARVE_TRY_ASSIGN(files_[i], open(manifest_names[i]));
      VARVE_TRY_ASSIGN(const std::uint64_t size, files_[i]->size());
      sizes_[i] = whole_pages(size);
    }
    // A closed log may be a copy that nobody has synced. Recovery syncs the names of any other.
    const bool was_clean =
        (load_le<std::uint32_t>(found_.newest().manifest.data() + 56) & flag_clean) != 0;
    if (!found_.are_equal() || (was_clean && !has_durable_names))
      VARVE_TRY(sync_copy_names(storage_));

    std::vector<std::byte> bytes = encode_manifest(manifest);
    VARVE_TRY_ASSIGN(const std::uint64_t room, make_room(manifest, whole_pages(bytes.size())));
    manifest.generation =
        std::max(manifest.generation, generation_of(found_.newest().manifest) + 1);
    if (manifest.generation % 2 == kept_) ++manifest.generation;
    bytes = padded_manifest(std::move(bytes), manifest.generation, room);

    if (auto written = write(1 - kept_, bytes); !written) return refusal(written, bytes);
    VARVE_TRY(sync_copy(*files_[1 - kept_]));
    // The manifest is durable, and the next commit does without equal copies.
    if (auto written = write(kept_, bytes); !written)
      return is_transient(written.error()) ? Result<void>() : written;
    return manifest.clean ? sync_copy(*files_[kept_]) : Result<void>();
  }

 private:
  // Moves an old log's manifest to MANIFEST, so that the slots can be overwritten.
  Result<void> leave_slots() {
    VARVE_TRY_ASSIGN(const auto file, open_own_copy(storage_, manifest_name));
    VARVE_TRY(write_pages(*file, {0}, found_.newest().manifest));
    VARVE_TRY(sync_copy(*file));
    kept_ = 0;
    return check_pages(*file, {0}, found_.newest().manifest);
  }

  // The disk may be full. So an old log's MANIFEST.spare becomes the second file, and any missing
  // file may be made from another one.
  Result<std::unique_ptr<StorageFile>> open(std::string_view name) {
    if (name == manifest_second_name && version_of(found_.newest().manifest) < manifest_version &&
        storage_.stat(manifest_spare_name))
      VARVE_TRY(storage_.rename(manifest_spare_name, name));
    auto file = open_own_copy(storage_, name);
    if (file || !is_missing(file.error())) return file;
    file = storage_.open(name, OpenMode::create);
    if (file || file.error() != Errc::no_space) return file;
    const std::uint64_t bytes = whole_pages(found_.newest().file.size());
    VARVE_TRY(take_over_file(storage_, name, bytes, file.error()));
    return open_own_copy(storage_, name);
  }

  // Returns the size of the new copies. It tries to keep room ahead, but needs only `least` bytes.
  Result<std::uint64_t> make_room(const Manifest& manifest, std::uint64_t least) {
    const auto grow_to = [&](std::uint64_t room) -> Result<std::uint64_t> {
      for (const std::size_t i : {1 - kept_, kept_}) {
        if (sizes_[i] < room) VARVE_TRY(files_[i]->allocate(room));
        sizes_[i] = std::max(sizes_[i], room);
      }
      return room;
    };
    const std::uint64_t has = std::ranges::min(sizes_);
    const std::uint64_t wanted = manifest_room(manifest, manifest.segments.size() + 2);
    auto room = grow_to(has > 2 * wanted ? wanted : std::max(has, wanted));
    if (room.has_value() || room.error() != Errc::no_space) return room;
    room = grow_to(std::max(has, least));
    // A log must get its second copy even on a full disk, and indexes can be rebuilt.
    for (const SegmentMeta& segment : manifest.segments) {
      if (room.has_value() || found_.are_equal()) break;
      if (storage_.remove(index_name({segment.base_offset}))) room = grow_to(least);
    }
    for (const std::string_view name : {spare_name, checkpoint_spare_name}) {
      if (room.has_value() || found_.are_equal()) break;
      if (shrink_if_exclusive(storage_, name, 0).value_or(false)) room = grow_to(least);
    }
    return room;
  }

  Result<void> write(std::size_t index, Bytes content) noexcept {
    StorageFile& file = *files_[index];
    Result<void> written = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] {
      auto done = write_pages(file, {0}, content);
      written = done && sizes_[index] > content.size() ? file.resize(content.size()) : done;
    });
    return written;
  }

  // A failed first write is transient only if it has not left the new manifest behind.
  Result<void> refusal(const Result<void>& failed, const std::vector<std::byte>& content) noexcept {
    return keep_failure([&] {
      const auto now = read_manifest_copy(storage_, manifest_names[1 - kept_]);
      return now && now->manifest != content ? failed : in_doubt(failed);
    });
  }

  StorageBackend& storage_;
  const ManifestFiles& found_;
  std::size_t kept_;  // the durable copy, which is overwritten last
  std::array<std::unique_ptr<StorageFile>, 2> files_{};
  std::array<std::uint64_t, 2> sizes_{};  // of the files, in whole pages
};

// Reads the files until they cannot have been in the middle of a write.
inline Result<ManifestFiles> read_manifest_files(StorageBackend& storage) {
  const auto may_be_torn = [](const ManifestCopy& one) { return one.exists && !one.is_intact(); };
  ManifestFiles before;
  for (int attempt = 1;; ++attempt) {
    VARVE_TRY_ASSIGN(ManifestFiles files, ManifestFiles::read(storage));
    if (std::ranges::none_of(files.copies, may_be_torn) || files == before ||
        attempt == attempts_beside_writer)
      return files;
    before = std::move(files);
  }
}

// Nullopt if both files are missing. Any process may call it at any time.
inline Result<std::optional<Manifest>> load_manifest(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const ManifestFiles files, read_manifest_files(storage));
  return files.decode();
}

// False if both files are missing. Other errors are left to those who read them.
inline bool has_manifest(const StorageBackend& storage) {
  return std::ranges::any_of(manifest_names, [&](std::string_view name) {
    const auto status = storage.stat(name);
    return status || !is_missing(status.error());
  });
}

// True only if the manifest is still that one, as the first bytes of its copies tell.
inline bool has_generation(StorageBackend& storage, const LogId& log, std::uint64_t generation) {
  std::optional<std::uint64_t> newest;
  for (const std::string_view name : manifest_names) {
    const auto file = storage.open(name, OpenMode::read);
    if (!file && is_missing(file.error())) continue;
    std::array<std::byte, 40> head{};
    if (!file || (*file)->read_at({0}, head).value_or(0) != head.size() || log_of(head) != log ||
        version_of(head) == manifest_pointer_version)
      return false;
    newest = std::max(newest.value_or(0), generation_of(head));
  }
  return newest == generation;
}

// What a writer has found. Its next commit makes the copies equal, and so repairs that damage.
struct ManifestState {
  std::optional<std::uint64_t> unequal_generation{};  // of the manifest, if its copies differ
  std::optional<Damage> damaged_copy{};
};

// Makes the manifest that load_manifest() returns durable, but for its name, and changes no file's
// content. Call it with the log's lock, before acting on that manifest. If there is none that can be
// used, others report that.
inline Result<ManifestState> settle_manifest(StorageBackend& storage) {
  const auto files = ManifestFiles::read(storage);
  if (!files && files.error() != Errc::corrupt) return files.error();
  if (!files || files->are_equal() || !files->decode().value_or(std::nullopt))
    return ManifestState();
  VARVE_TRY(secure_copy(storage, files->newest()));
  // Where the disk has other bytes than the cache, it could prefer them after a power loss.
  if (files->other().exists) VARVE_TRY(secure_copy(storage, files->other()));
  VARVE_TRY(sync_copy_names(storage));
  return ManifestState{generation_of(files->newest().manifest), files->damaged_copy()};
}

// For a reader, which cannot settle it: syncs a manifest that a killed writer has only written.
inline Result<void> sync_manifest(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const ManifestFiles files, ManifestFiles::read(storage));
  if (files.are_equal()) return {};
  for (const ManifestCopy& copy : files.copies) {
    if (!copy.exists) continue;
    VARVE_TRY_ASSIGN(const auto file, storage.open(copy.name, OpenMode::read));
    VARVE_TRY(file->sync());
  }
  return {};
}

// Stores the manifest of a new, copied or salvaged log in new files, which needs free space. A
// transient error (see is_transient) changes nothing; after any other it is not known what the disk
// holds.
inline Result<void> store_manifest(StorageBackend& storage, const Manifest& manifest) {
  // What could not be read back must never replace what can.
  if (const char* wrong = inconsistency(manifest)) return bad_manifest(wrong);
  const auto bytes = padded_manifest(encode_manifest(manifest), manifest.generation,
                                     manifest_room(manifest, manifest.segments.size() + 2));
  VARVE_TRY(write_new_file(storage, manifest_new_name, bytes));
  auto stored = write_new_file(storage, manifest_second_new_name, bytes);
  if (stored) stored = storage.rename(manifest_new_name, manifest_name);
  if (!stored) {
    for (const auto name : {manifest_new_name, manifest_second_new_name})
      (void)storage.remove(name);
    return stored;
  }
  VARVE_TRY(keep_failure([&] {
    auto renamed = storage.rename(manifest_second_new_name, manifest_second_name);
    return in_doubt(renamed ? storage.sync_names() : std::move(renamed));
  }));
  (void)guarded([&] {
    if (storage.stat(manifest_spare_name)) (void)storage.remove(manifest_spare_name);
  });
  return {};
}

// Durably replaces the manifest of a log, and may raise its generation. It needs no free space. From
// equal copies it takes one sync, or two for a clean manifest. Errors are as above.
inline Result<void> commit_manifest(StorageBackend& storage, Manifest& manifest,
                                    bool has_durable_names = false) {
  if (const char* wrong = inconsistency(manifest)) return bad_manifest(wrong);
  VARVE_TRY_ASSIGN(const ManifestFiles files, ManifestFiles::read(storage));
  if (!files.newest().is_intact()) return store_manifest(storage, manifest);
  return ManifestCommit(storage, files).run(manifest, has_durable_names);
}

// Gives both files at least that many bytes, and real blocks, which a copied file may lack.
inline Result<void> reserve_manifest(StorageBackend& storage, std::uint64_t room) {
  for (const std::string_view name : manifest_names) {
    const auto file = open_own_copy(storage, name);
    if (!file && is_missing(file.error())) continue;  // the next commit creates it
    if (!file) return file.error();
    VARVE_TRY_ASSIGN(const FileStatus status, storage.stat(name));
    VARVE_TRY((*file)->allocate(std::max(status.size, room)));
  }
  return {};
}

// Whether a writer has given up a sealed segment since it was read of that log.
inline bool was_truncated(StorageBackend& storage, LogId log, const SegmentMeta& meta) {
  const auto now = load_manifest(storage).value_or(std::nullopt);
  return now && meta.sealed && now->log == log && now->start_offset >= meta.end_offset;
}

}  // namespace varve::inline v0::detail
