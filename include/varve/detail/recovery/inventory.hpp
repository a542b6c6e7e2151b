// Inventory: which files of varve's a log's directory holds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

struct Inventory {
  struct File {
    std::uint64_t base_offset = 0;
    std::uint64_t size = 0;
    friend bool operator==(const File&, const File&) = default;
  };
  std::vector<File> segments{};            // by base offset
  std::vector<File> compacted{};           // that have not taken their place yet, likewise
  std::vector<std::uint64_t> indexes{};    // of segments with these base offsets
  std::vector<std::string> unfinished{};   // names of small files that were never renamed
  std::vector<std::string> checkpoints{};  // names
  std::vector<std::string> free_files{};   // names
  bool has_replica_state = false;
  bool has_value_file = false;
  std::string remnant{};  // a file that exists only after a log was created, or empty
  std::vector<std::string> unknown{};
  std::vector<Damage> misplaced{};  // links, directories and the like under a name of varve's

  const File* find(std::uint64_t base_offset) const noexcept;
  const File* find_compacted(std::uint64_t base_offset) const noexcept;

  // The first unknown entry that keeps a log from being created here, or null.
  const std::string* first_foreign() const noexcept {
    const auto found = std::find_if_not(unknown.begin(), unknown.end(), is_ignored_name);
    return found == unknown.end() ? nullptr : &*found;
  }
};

Result<Inventory> take_inventory(StorageBackend& storage);

// Base offsets of the segments that were begun after the manifest was written, in order. It knows
// the log up to `end_offset`: what it neither lists nor has dropped and begins before that is
// nobody's, and becomes one of `inventory.unknown`.
Result<std::vector<std::uint64_t>> begun_since(StorageBackend& storage, const Manifest& manifest,
                                               std::uint64_t end_offset, Inventory& inventory);

// Gives those compacted segments their names that the manifest lists, and removes what compactions
// that never counted left. The caller holds the lock.
Result<void> name_all_compacted(StorageBackend& storage, const Manifest& manifest,
                                const Inventory& inventory);

constexpr std::string_view kind_name(FileKind kind) {
  switch (kind) {
    case FileKind::symlink:
      return "a symbolic link";
    case FileKind::directory:
      return "a directory";
    default:
      return "not a regular file";
  }
}

inline const Inventory::File* find_file(const std::vector<Inventory::File>& files,
                                        std::uint64_t base_offset) noexcept {
  const auto found = std::lower_bound(
      files.begin(), files.end(), base_offset,
      [](const Inventory::File& file, std::uint64_t wanted) { return file.base_offset < wanted; });
  return found != files.end() && found->base_offset == base_offset ? &*found : nullptr;
}

inline void sort_files(std::vector<Inventory::File>& files) {
  std::sort(files.begin(), files.end(),
            [](const auto& a, const auto& b) { return a.base_offset < b.base_offset; });
}

inline const Inventory::File* Inventory::find(std::uint64_t base_offset) const noexcept {
  return find_file(segments, base_offset);
}

inline const Inventory::File* Inventory::find_compacted(std::uint64_t base_offset) const noexcept {
  return find_file(compacted, base_offset);
}

// Whether the file proves that the directory has had a log. The others precede a log's first
// manifest, or are checked with the manifest or the journal.
inline bool is_remnant(const StorageBackend& storage, std::string_view name) {
  // Releases up to 0.6 created it first, and empty.
  if (name == manifest_spare_name) return storage.stat(name).value_or(FileStatus()).size != 0;
  return !name.starts_with(manifest_name) && name != lock_name && name != readers_name &&
         name != journal_name && name != ring_proof_name && name != ring_names[0] &&
         name != ring_names[1] && !name.starts_with(stamp_name);
}

inline Result<Inventory> take_inventory(StorageBackend& storage) {
  VARVE_TRY_ASSIGN(const auto entries, storage.list());
  Inventory inventory;
  for (const FileEntry& entry : entries) {
    if (!is_varve_name(entry.name)) {
      if (entry.name != "lost+found") inventory.unknown.push_back(entry.name);
      continue;
    }
    if (entry.name.find(salvaged_mark) != std::string::npos) continue;  // whatever it is
    if (inventory.remnant.empty() && is_remnant(storage, entry.name))
      inventory.remnant = entry.name;
    const auto segment = parse_segment_name(entry.name);
    const auto compacted = parse_offset_name(entry.name, compact_suffix);
    FileStatus status{.kind = entry.kind};
    if ((segment || compacted) && entry.kind == FileKind::file) {
      const auto looked_at = storage.stat(entry.name);
      if (!looked_at && is_missing(looked_at.error())) continue;  // removed since it was listed
      if (!looked_at) return looked_at.error();
      status = *looked_at;
    }
    if (status.kind != FileKind::file) {
      inventory.misplaced.push_back(file_damage(
          entry.name, std::string(kind_name(status.kind)) +
                          " is in the place of a log file; move it out of the directory"));
      continue;
    }
    if (const auto index = parse_offset_name(entry.name, index_suffix))
      inventory.indexes.push_back(index->value);
    if (entry.name.ends_with(index_new_suffix) || entry.name == manifest_new_name ||
        entry.name == manifest_second_new_name || entry.name == pins_new_name ||
        entry.name == values_new_name)
      inventory.unfinished.push_back(entry.name);
    if (is_checkpoint_name(entry.name)) inventory.checkpoints.push_back(entry.name);
    if (entry.name.ends_with(free_suffix)) inventory.free_files.push_back(entry.name);
    if (entry.name == replica_name) inventory.has_replica_state = true;
    if (entry.name == values_name) inventory.has_value_file = true;
    if (segment) inventory.segments.push_back({segment->value, status.size});
    if (compacted) inventory.compacted.push_back({compacted->value, status.size});
  }
  sort_files(inventory.segments);
  sort_files(inventory.compacted);
  std::sort(inventory.unknown.begin(), inventory.unknown.end());
  return inventory;
}

inline Result<std::vector<std::uint64_t>> begun_since(StorageBackend& storage,
                                                      const Manifest& manifest,
                                                      std::uint64_t end_offset,
                                                      Inventory& inventory) {
  std::vector<std::uint64_t> base_offsets;
  for (const Inventory::File& file : inventory.segments) {
    if (manifest.lists(file.base_offset)) continue;
    VARVE_TRY_ASSIGN(const bool dropped,
                     is_dropped(storage, manifest, file.base_offset, end_offset));
    if (dropped) continue;
    if (file.base_offset < end_offset)
      inventory.unknown.push_back(segment_name({file.base_offset}));
    else
      base_offsets.push_back(file.base_offset);
  }
  return base_offsets;
}

inline Result<void> name_all_compacted(StorageBackend& storage, const Manifest& manifest,
                                       const Inventory& inventory) {
  if (inventory.compacted.empty()) return {};
  // Whatever is replaced or removed here is needed for as long as a loss of power could bring back
  // the manifest before.
  VARVE_TRY(storage.sync_names());
  bool named = false;
  for (const Inventory::File& file : inventory.compacted) {
    const auto listed = std::find_if(
        manifest.segments.begin(), manifest.segments.end(), [&](const SegmentMeta& meta) {
          return meta.base_offset == file.base_offset && meta.is_compacted();
        });
    bool given = false;
    if (listed != manifest.segments.end()) {
      VARVE_TRY_ASSIGN(given,
                       take_name(storage, compact_name({file.base_offset}), manifest.log, *listed));
    }
    if (listed != manifest.segments.end() && !given) {
      // Then it must be in place already. Else it is the one that is listed, and damaged: not to be
      // touched.
      if (const auto placed =
              SegmentFile::open(storage, listed->name(), OpenMode::read, manifest.log, listed->id);
          !placed)
        return missing_is_damage(placed.error(), listed->name());
    }
    if (!given) (void)storage.remove(compact_name({file.base_offset}));
    named = named || given;
  }
  return named ? storage.sync_names() : Result<void>();
}

}  // namespace varve::inline v0::detail
