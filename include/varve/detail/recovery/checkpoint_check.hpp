// Finds damage to a log's checkpoint, and deletes checkpoint files that its manifest does not list.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_file.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/observer.hpp"

namespace varve::inline v0::detail {

// Reads all blocks. Errors: as CheckpointFile::read_block.
inline Result<void> verify_blocks(CheckpointFile& file, const Progress& progress = {}) {
  for (std::uint64_t block = 0; block < file.block_count(); ++block) {
    VARVE_TRY(file.read_block(block));
    if (progress)
      progress(std::min(file.header().block_position(block + 1).value, file.file_bytes()),
               file.file_bytes());
  }
  return {};
}

enum class CheckDepth : std::uint8_t { header, blocks };

// Returns what is wrong with the manifest's checkpoint, if it has one. The damage names the offsets
// that only the checkpoint stands for. Errors: Errc::unsupported_format, or the system's.
inline Result<std::optional<Damage>> find_checkpoint_damage(StorageBackend& storage,
                                                            const ManifestFacts& manifest,
                                                            CheckDepth depth,
                                                            const Progress& progress = {}) {
  const auto check = [&]() -> Result<void> {
    VARVE_TRY_ASSIGN(CheckpointFile file,
                     CheckpointFile::open(storage, manifest.log, *manifest.checkpoint));
    return depth == CheckDepth::blocks ? verify_blocks(file, progress) : Result<void>();
  };
  const Result<void> checked = manifest.checkpoint ? check() : Result<void>();
  if (checked) return std::optional<Damage>();
  if (checked.error() != Errc::corrupt) return checked.error();
  const std::string name = manifest.checkpoint->name();
  return std::optional(Damage{.file = name,
                              .offsets = {{0}, {manifest.start_offset}},
                              .what = without_name(checked.error().context(), name)});
}

// Returns the intact checkpoint of `log` with the highest offset among the files `names`.
inline Result<std::optional<CheckpointMeta>> find_intact_checkpoint(
    StorageBackend& storage, LogId log, std::vector<std::string> names) {
  std::sort(names.rbegin(), names.rend());
  for (const std::string& name : names) {
    auto file = CheckpointFile::open_unlisted(storage, name);
    if (file && file->header().log != log) continue;
    const Result<void> intact = file ? verify_blocks(*file) : file.error();
    if (intact) return std::optional(file->meta());
    if (intact.error() != Errc::corrupt) return intact.error();
  }
  return std::optional<CheckpointMeta>();
}

// Deletes the unfinished and replaced checkpoints among `names`. The caller holds the lock.
inline Result<void> remove_unlisted_checkpoints(StorageBackend& storage,
                                                const ManifestFacts& manifest,
                                                std::vector<std::string> names) {
  if (manifest.checkpoint) std::erase(names, manifest.checkpoint->name());
  if (names.empty()) return {};
  // After a kill, a power loss could still bring back the manifest that lists one of them.
  VARVE_TRY(storage.sync_names());
  for (const std::string& name : names) {
    // It may have been the spare, and a full disk may not give back what was just deleted.
    const std::uint64_t bytes = storage.stat(name).value_or(FileStatus()).size;
    if (storage.available_bytes().value_or(bytes * 2) >= bytes * 2 ||
        !recycle_checkpoint(storage, name))
      (void)storage.remove(name);
  }
  return {};
}

}  // namespace varve::inline v0::detail
