// Loads and stores a log's manifest.
//
// A clean manifest is the file MANIFEST. Any other is in the two slots of MANIFEST.spare, and
// MANIFEST is a pointer to them that earlier releases refuse. Both files are overwritten in place.
// A manifest is synced in the slot of its generation's parity, and then mirrored to the other one
// without a sync. The mirror proves that sync, and stands in if the slot is damaged.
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
#include "varve/detail/manifest/manifest_slots.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {

// The two files as they were read. Only the holder of the log's lock may write.
class ManifestFiles {
 public:
  // `has_durable_names`: this process has synced the directory since both files are in it.
  explicit ManifestFiles(StorageBackend& storage, bool has_durable_names = false) noexcept
      : storage_(storage), has_durable_names_(has_durable_names) {}

  // For writing. Creates MANIFEST.spare if it is missing.
  Result<void> open() {
    if (spare_file_) return {};
    VARVE_TRY_ASSIGN(main_file_, open_own(manifest_name));
    auto spare = open_own(manifest_spare_name);
    if (!spare && is_missing(spare.error())) {
      has_durable_names_ = false;
      spare = storage_.open(manifest_spare_name, OpenMode::create);
    }
    VARVE_TRY_ASSIGN(spare_file_, std::move(spare));
    return {};
  }

  // A reader needs the slots only if MANIFEST is no manifest.
  Result<void> read(bool all_slots) {
    VARVE_TRY_ASSIGN(main_, read_file(manifest_name, main_file_.get()));
    const bool is_whole = main_ && is_whole_manifest(*main_);
    is_pointer_ = is_whole && load_le<std::uint32_t>(main_->data() + 8) == manifest_pointer_version;
    is_plain_ = is_whole && !is_pointer_;
    slots_ = {};
    if (!main_ || (is_plain_ && !all_slots)) return {};
    VARVE_TRY_ASSIGN(const auto spare, read_file(manifest_spare_name, spare_file_.get()));
    spare_bytes_ = spare ? spare->size() : 0;
    if (spare) take_slots(*spare, /*retired=*/false);
    if (spare && is_pointer_ &&
        newest().empty()) {  // the files were copied across a close or an open
      take_slots(*spare, /*retired=*/true);
      if (slots_[0] == slots_[1]) slots_[1].clear();  // it is not settled
    }
    return {};
  }

  bool is_pointer() const noexcept { return is_pointer_; }

  // The log's manifest. Empty if it is missing or damaged.
  Bytes newest() const noexcept {
    if (is_plain_) return *main_;
    if (slots_[0].empty() || slots_[1].empty()) return slots_[slots_[0].empty() ? 1 : 0];
    return slots_[generation_of(slots_[1]) > generation_of(slots_[0]) ? 1 : 0];
  }

  // Whether newest() has its proof of a sync: the mirror, or for MANIFEST, retired slots.
  bool is_settled() const noexcept {
    if (is_plain_) return slots_[0].empty() && slots_[1].empty();
    return is_pointer_ && !slots_[0].empty() && slots_[0] == slots_[1];
  }

  // Then the commit never reached MANIFEST, which is as durable as before it.
  bool has_abandoned_slot() const noexcept {
    return is_plain_ && std::ranges::any_of(slots_, [&](const Content& copy) {
             return !copy.empty() && generation_of(copy) > generation_of(*main_);
           });
  }

  bool same_as(const ManifestFiles& other) const noexcept {
    return main_ == other.main_ && slots_ == other.slots_;
  }

  Result<std::optional<Manifest>> decode() const {
    if (!main_) return std::optional<Manifest>();
    if (is_pointer_ && newest().empty())
      return bad_manifest("both of its copies in MANIFEST.spare are damaged or missing");
    VARVE_TRY_ASSIGN(Manifest manifest, decode_manifest(newest().empty() ? *main_ : newest()));
    return std::optional<Manifest>(std::move(manifest));
  }

  // Writes an unsettled manifest again, because after a kill or a failed sync only the cache may
  // have it. Also moves a clean one to MANIFEST, where there was no room for it.
  Result<void> settle() {
    if (newest().empty() || (is_settled() && (is_plain_ || !is_clean(newest())))) return {};
    VARVE_TRY(open());
    if (is_plain_) VARVE_TRY(sync_names());
    VARVE_TRY(is_plain_ ? write_plain(newest()) : write(newest()));
    return read(/*all_slots=*/true);
  }

  // The files are open and settled.
  Result<void> commit(Manifest& manifest) {
    Content bytes = encode_manifest(manifest);
    VARVE_TRY(make_room(manifest, bytes.size()));
    const std::uint64_t generation = generation_for(manifest.generation, bytes.size());
    if (std::exchange(manifest.generation, generation) != generation)
      bytes = encode_manifest(manifest);
    Result<void> written = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] { written = write(bytes); });
    if (written || !is_transient(written.error())) return written;
    return keep_failure([&] {
      return read(/*all_slots=*/false) && !std::ranges::equal(newest(), bytes) ? written
                                                                               : in_doubt(written);
    });
  }

  // Gives each slot at least that many bytes, and both files real blocks, which a copy may lack.
  Result<void> reserve(std::uint64_t room) {
    VARVE_TRY(open());
    VARVE_TRY_ASSIGN(const FileStatus pointer, storage_.stat(manifest_name));
    VARVE_TRY_ASSIGN(const FileStatus spare, storage_.stat(manifest_spare_name));
    VARVE_TRY(main_file_->allocate(pointer.size));
    VARVE_TRY(spare_file_->allocate(spare.size));
    return spare.size < 2 * room ? spare_file_->allocate(2 * room) : Result<void>();
  }

  // A new file is renamed, so this needs no intact manifest, but free space.
  Result<void> replace(Bytes manifest) {
    VARVE_TRY(write_new_file(storage_, manifest_new_name, manifest));
    VARVE_TRY(storage_.rename(manifest_new_name, manifest_name));
    VARVE_TRY(keep_failure([&] { return in_doubt(storage_.sync_names()); }));
    (void)guarded([&] {
      spare_bytes_ = storage_.stat(manifest_spare_name).value_or(FileStatus()).size;
      if (spare_bytes_ != 0 && open()) (void)retire_slots();
    });
    return {};
  }

 private:
  using Content = std::vector<std::byte>;

  static bool is_clean(Bytes manifest) noexcept {
    return (load_le<std::uint32_t>(manifest.data() + 56) & flag_clean) != 0;
  }

  void take_slots(Bytes spare, bool retired) {
    for (std::size_t slot = 0; slot < slots_.size(); ++slot) {
      Content& copy = slots_[slot] = read_manifest_slot(spare, slot, retired);
      if (is_pointer_ && !copy.empty() && !std::ranges::equal(log_id_of(copy), log_id_of(*main_)))
        copy.clear();
    }
  }

  // An error is no longer transient once the disk may have the new manifest.
  static Result<void> in_doubt(Result<void> result) {
    if (result || !is_transient(result.error())) return result;
    return Error(
        std::make_error_code(std::errc::io_error),
        "MANIFEST: the new version is in place but not durable (" + result.error().message() + ")");
  }

  static Result<void> sync(StorageFile& file) noexcept {
    return keep_failure([&] { return in_doubt(file.sync()); });
  }

  // The manifest is durable without a proof, which the next writer adds if it is missing.
  template <class Write>
  static Result<void> prove(const Write& write) noexcept {
    Result<void> written;
    (void)guarded([&] { written = write(); });
    if (written || is_transient(written.error())) return {};
    return written;
  }

  Result<std::optional<Content>> read_file(std::string_view name,
                                           const StorageFile* opened = nullptr) const {
    Result<std::unique_ptr<StorageFile>> file = std::unique_ptr<StorageFile>();
    if (opened == nullptr) file = storage_.open(name, OpenMode::read);
    if (!file && is_missing(file.error())) return std::optional<Content>();
    if (!file && file.error().code() == std::errc::too_many_symbolic_link_levels)
      return damage_error(
          std::string(name),
          "a symbolic link is in the place of a log file; move it out of the directory");
    if (!file) return file.error();
    if (opened == nullptr) opened = file->get();
    VARVE_TRY_ASSIGN(const std::uint64_t size, opened->size());
    if (size > manifest_bytes_max) return bad_manifest("the file is too large to be a manifest");
    Content content(static_cast<std::size_t>(size));
    VARVE_TRY_ASSIGN(const std::size_t read, opened->read_at({0}, content));
    content.resize(read);
    return std::optional<Content>(std::move(content));
  }

  // A file that is read-only or has another hard link is replaced by a copy first.
  Result<std::unique_ptr<StorageFile>> open_own(std::string_view name) {
    auto file = storage_.open(name, OpenMode::write);
    if (file || (file.error().code() != std::errc::too_many_links &&
                 file.error().code() != std::errc::permission_denied))
      return file;
    VARVE_TRY_ASSIGN(const auto content, read_file(name));
    VARVE_TRY(write_new_file(storage_, manifest_new_name, content.value_or(Content())));
    VARVE_TRY(storage_.rename(manifest_new_name, name));
    VARVE_TRY(keep_failure([&] { return in_doubt(storage_.sync_names()); }));
    return storage_.open(name, OpenMode::write);
  }

  // Tries to keep room ahead. Only the lack of room for `size` bytes is an error.
  Result<void> make_room(const Manifest& manifest, std::size_t size) {
    const auto grow_to = [&](std::uint64_t bytes) -> Result<void> {
      if (bytes > spare_bytes_) VARVE_TRY(spare_file_->allocate(bytes));
      spare_bytes_ = std::max(spare_bytes_, bytes);
      return {};
    };
    auto grown = grow_to(2 * manifest_room(manifest, manifest.segments.size()));
    if (grown || grown.error() != Errc::no_space) return grown;
    // A copy or a small log of an earlier release has no spare yet. Indexes can be rebuilt.
    const std::uint64_t least = 2 * whole_pages(size) - slot_page_bytes;
    grown = grow_to(least);
    for (std::size_t i = 0; !grown && spare_bytes_ == 0 && i < manifest.segments.size(); ++i)
      if (storage_.remove(index_name({manifest.segments[i].base_offset}))) grown = grow_to(least);
    return grown;
  }

  // Its slot must be large enough, and must not be the only durable one.
  std::uint64_t generation_for(std::uint64_t wanted, std::size_t size) const noexcept {
    if (is_plain_) return slot_capacity(1, spare_bytes_) < size ? wanted + wanted % 2 : wanted;
    const std::uint64_t next = generation_of(newest()) + 1;
    return wanted <= next ? next : wanted + (wanted - next) % 2;
  }

  Result<void> write(Bytes manifest) {
    const std::uint64_t slot = generation_of(manifest) % 2;
    const std::uint64_t room = slot_capacity(1, spare_bytes_);
    const bool is_plain = is_clean(manifest) || room < manifest.size();
    // Only then may MANIFEST be torn without another step.
    const bool has_durable_slot = is_pointer_ && is_settled();
    if (!has_durable_slot) {
      VARVE_TRY(sync_names());
      VARVE_TRY(write_slot(slot, manifest));
      VARVE_TRY(sync(*spare_file_));
    }
    if (is_plain) {
      auto written = write_plain(manifest);
      if (written || !is_transient(written.error()) || room < manifest.size()) return written;
    }
    if (has_durable_slot) {
      VARVE_TRY(write_slot(slot, manifest));
      VARVE_TRY(sync(*spare_file_));
    }
    // The pointer holds the blocks that closing will need.
    const bool grows = whole_pages(main_->size()) < room && main_file_->allocate(room);
    if (grows || is_plain || !has_durable_slot)
      VARVE_TRY(write_main(encode_manifest_pointer(manifest, grows ? room : main_->size())));
    return prove([&] { return write_slot(1 - slot, manifest); });
  }

  Result<void> write_plain(Bytes manifest) {
    if (whole_pages(main_->size()) < manifest.size())
      VARVE_TRY(main_file_->allocate(manifest.size()));
    VARVE_TRY(write_main(manifest));
    // Damage to MANIFEST must not bring back a slot, which an earlier release would let grow stale.
    return prove([&] { return retire_slots(); });
  }

  Result<void> write_main(Bytes content) {
    VARVE_TRY(main_file_->write_at({0}, content));
    VARVE_TRY_ASSIGN(const FileStatus status, storage_.stat(manifest_name));
    if (status.size != content.size()) VARVE_TRY(main_file_->resize(content.size()));
    return sync(*main_file_);
  }

  Result<void> write_slot(std::uint64_t slot, Bytes content) {
    for (std::size_t at = 0; at < content.size(); at += slot_page_bytes) {
      const std::size_t size = std::min<std::size_t>(slot_page_bytes, content.size() - at);
      VARVE_TRY(spare_file_->write_at(slot_position(slot, at), content.subspan(at, size)));
    }
    return {};
  }

  Result<void> retire_slots() {
    constexpr std::array<std::byte, sizeof manifest_magic> zeros{};
    for (const std::uint64_t slot : {0u, 1u})
      if (slot_capacity(slot, spare_bytes_) != 0) VARVE_TRY(write_slot(slot, zeros));
    return {};
  }

  // The files may be new, or a copy that nobody has synced. A lack of descriptors keeps the sync from
  // starting; after any other error, names may be lost.
  Result<void> sync_names() noexcept {
    if (has_durable_names_) return {};
    return keep_failure([&] {
      auto synced = storage_.sync_names();
      const bool began =
          synced || (synced.error().code() != std::errc::too_many_files_open &&
                     synced.error().code() != std::errc::too_many_files_open_in_system);
      return began ? in_doubt(std::move(synced)) : synced;
    });
  }

  StorageBackend& storage_;
  bool has_durable_names_;
  std::optional<Content> main_;
  std::array<Content, 2> slots_;
  std::uint64_t spare_bytes_ = 0;
  bool is_plain_ = false;  // MANIFEST is a manifest itself
  bool is_pointer_ = false;
  std::unique_ptr<StorageFile> main_file_;
  std::unique_ptr<StorageFile> spare_file_;
};

// Nullopt if there is no file MANIFEST. Any process may call it at any time.
inline Result<std::optional<Manifest>> load_manifest(StorageBackend& storage) {
  std::array<ManifestFiles, 2> looks{ManifestFiles(storage), ManifestFiles(storage)};
  // A read that overlaps the writer's writes may miss the newest manifest.
  for (std::size_t attempt = 1;; ++attempt) {
    ManifestFiles& files = looks[attempt % 2];
    VARVE_TRY(files.read(/*all_slots=*/false));
    if (files.is_settled() || looks[0].same_as(looks[1]) || attempt == attempts_beside_writer)
      return files.decode();
  }
}

// Makes the manifest that load_manifest() returns durable, but for its name. Call it with the log's
// lock, before acting on that manifest. Others report damage or an unknown version.
inline Result<void> settle_manifest(StorageBackend& storage) {
  ManifestFiles files(storage);
  const auto read = files.read(/*all_slots=*/true);
  if (!read) return read.error() == Errc::corrupt ? Result<void>() : read;
  if (const auto found = files.decode();
      !found.has_value() && found.error() == Errc::unsupported_format)
    return {};
  if (files.has_abandoned_slot()) return {};  // an opening that is refused must change nothing
  return files.settle();
}

// For a reader, which cannot settle it: syncs a manifest that a killed writer has only written.
inline Result<void> sync_manifest(StorageBackend& storage) {
  ManifestFiles files(storage);
  VARVE_TRY(files.read(/*all_slots=*/true));
  if (files.is_settled()) return {};
  for (const std::string_view name : {manifest_spare_name, manifest_name}) {
    VARVE_TRY_ASSIGN(const auto file, storage.open(name, OpenMode::read));
    VARVE_TRY(file->sync());
  }
  return {};
}

// Stores the manifest of a new, copied or salvaged log, which needs free space. A transient error (see
// is_transient) changes nothing; after any other it is not known what the disk holds.
inline Result<void> store_manifest(StorageBackend& storage, const Manifest& manifest) {
  // What could not be read back must never replace what can.
  if (const char* wrong = inconsistency(manifest)) return bad_manifest(wrong);
  return ManifestFiles(storage).replace(encode_manifest(manifest));
}

// Durably replaces the manifest of a log, and may raise its generation. It needs no free space, and
// takes one sync if the slots hold the old one. Errors are as above.
inline Result<void> commit_manifest(StorageBackend& storage, Manifest& manifest,
                                    bool has_durable_names = false) {
  if (const char* wrong = inconsistency(manifest)) return bad_manifest(wrong);
  ManifestFiles files(storage, has_durable_names);
  const auto opened = files.open();
  if (!opened && !is_missing(opened.error())) return opened.error();
  if (opened) VARVE_TRY(files.read(/*all_slots=*/true));
  if (files.newest().empty()) return store_manifest(storage, manifest);
  VARVE_TRY(files.settle());
  return files.commit(manifest);
}

// Whether a writer has given up a sealed segment since it was read of that log.
inline bool was_truncated(StorageBackend& storage, LogId log, const SegmentMeta& meta) {
  const auto now = load_manifest(storage).value_or(std::nullopt);
  return now && meta.sealed && now->log == log && now->start_offset >= meta.end_offset;
}

}  // namespace varve::inline v0::detail
