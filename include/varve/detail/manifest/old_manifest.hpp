// Reads the manifest of a log that release 0.6 did not close. It is in the two slots of
// MANIFEST.spare, and MANIFEST is a pointer to them, or torn. See docs/internals/format.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "varve/detail/manifest/manifest_copy.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint32_t manifest_pointer_version = 6;

// The slots' pages alternate. Empty if the slot is torn or damaged. A retired slot has zeros in place
// of its magic, and is returned only with `retired`.
inline std::vector<std::byte> read_manifest_slot(Bytes spare, std::size_t slot, bool retired) {
  constexpr std::size_t page = manifest_page_bytes;
  const std::size_t capacity = (spare.size() / page + 1 - slot) / 2 * page;
  if (capacity == 0) return {};
  const auto size = load_le<std::uint32_t>(spare.data() + slot * page + 12);
  std::vector<std::byte> copy(size <= capacity ? size : 0);
  for (std::size_t at = 0; at < copy.size(); at += page)
    std::copy_n(spare.data() + 2 * at + slot * page, std::min(page, copy.size() - at),
                copy.data() + at);
  if (retired && copy.size() >= manifest_fixed_bytes && load_le<std::uint64_t>(copy.data()) == 0)
    store_le<std::uint64_t>(copy.data(), manifest_magic);
  if (!is_whole_manifest(copy)) copy.clear();
  return copy;
}

// MANIFEST.spare with the newer of its slots. `pointer` is empty if MANIFEST is torn.
inline Result<ManifestCopy> read_manifest_slots(StorageBackend& storage, Bytes pointer) {
  VARVE_TRY_ASSIGN(ManifestCopy spare, read_manifest_copy(storage, manifest_spare_name));
  spare.manifest.clear();
  const auto take_newer = [&](bool retired) {
    for (const std::size_t slot : {0u, 1u}) {
      auto found = read_manifest_slot(spare.file, slot, retired);
      if (found.empty() || (!pointer.empty() && log_of(found) != log_of(pointer))) continue;
      if (!spare.is_intact() || generation_of(found) > generation_of(spare.manifest))
        spare.manifest = std::move(found);
    }
  };
  take_newer(/*retired=*/false);
  // The files were copied across a close or an open.
  if (!spare.is_intact() && !pointer.empty()) take_newer(/*retired=*/true);
  return spare;
}

}  // namespace varve::inline v0::detail
