// The layout of MANIFEST.spare, whose two slots hold the manifest of a log that is in use, and of
// the pointer that MANIFEST then is. See docs/internals/format.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "varve/detail/manifest/manifest.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint32_t manifest_pointer_version = 6;

// The slots' pages alternate, so the file can grow without moving either.
inline constexpr std::uint64_t slot_page_bytes = 4096;

constexpr Position slot_position(std::uint64_t slot, std::uint64_t at) noexcept {
  return {(at / slot_page_bytes * 2 + slot) * slot_page_bytes + at % slot_page_bytes};
}

constexpr std::uint64_t slot_capacity(std::uint64_t slot, std::uint64_t spare_bytes) noexcept {
  return (spare_bytes / slot_page_bytes + 1 - slot) / 2 * slot_page_bytes;
}

// The slot size for a log with that many segments, and some more segments and epochs.
inline std::uint64_t manifest_room(const ManifestFacts& facts, std::size_t segments) noexcept {
  return whole_pages(2048 + facts.journal.path.size() +
                     (manifest_segment_bytes + manifest_replaced_bytes) * segments +
                     manifest_epoch_bytes * facts.epochs.size() +
                     manifest_dropped_bytes * facts.dropped.size());
}

inline std::uint64_t generation_of(Bytes whole) noexcept {
  return load_le<std::uint64_t>(whole.data() + 32);
}

inline Bytes log_id_of(Bytes whole) noexcept { return whole.subspan(16, 16); }

// Empty if the slot is torn or damaged. A retired slot has zeros in place of its magic, and is
// returned only with `retired`.
inline std::vector<std::byte> read_manifest_slot(Bytes spare, std::uint64_t slot,
                                                 bool retired = false) {
  const std::uint64_t capacity = slot_capacity(slot, spare.size());
  if (capacity == 0) return {};
  const auto size = load_le<std::uint32_t>(spare.data() + slot_position(slot, 12).value);
  std::vector<std::byte> copy(size <= capacity ? size : 0);
  for (std::size_t at = 0; at < copy.size(); at += slot_page_bytes)
    std::copy_n(spare.data() + slot_position(slot, at).value,
                std::min<std::size_t>(slot_page_bytes, copy.size() - at), copy.data() + at);
  if (retired && copy.size() >= manifest_fixed_bytes && load_le<std::uint64_t>(copy.data()) == 0)
    store_le<std::uint64_t>(copy.data(), manifest_magic);
  if (!is_whole_manifest(copy)) copy.clear();
  return copy;
}

// It has at least `size` bytes, so that MANIFEST keeps its blocks.
inline std::vector<std::byte> encode_manifest_pointer(Bytes manifest, std::size_t size) {
  std::vector<std::byte> file(std::max(size, manifest_fixed_bytes + manifest_check_bytes));
  std::copy_n(manifest.data(), 32, file.data());
  store_le(file.data() + 8, manifest_pointer_version);
  store_le(file.data() + 12, static_cast<std::uint32_t>(file.size()));
  const Bytes checked = Bytes(file).first(file.size() - manifest_check_bytes);
  store_le(file.data() + checked.size(), checksum(checked));
  return file;
}

}  // namespace varve::inline v0::detail
