// Truncating a replica's suffix in place. What was taken back must never come back, so
// it is overwritten with zeros, not just left after the end.
//
// The commit point is a manifest that has `truncating` set and ends where the log is to end.
// Whoever finds it, this process or the next, carries it out, and a second manifest says that it is
// done. Nothing is appended in between.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Blanks what stands after the end of the manifest's last segment, if that is unsealed, but for the
// place of the next frame, and removes the files of all that it dropped after the log's end. Then
// the manifest says that it is done, and is to be stored. Doing it again does no harm. The caller
// holds the lock, and has made the name of the manifest that asks for this durable. `old_end`: where
// the last segment ended, if that is known. In a reused file only the bytes up to there are blanked.
Result<void> truncate_files(StorageBackend& storage, Manifest& manifest,
                            std::optional<Position> old_end = {});

// The same, of a log that nobody has open, and stores the manifest.
Result<void> finish_truncation(StorageBackend& storage, Manifest& manifest);

// Makes all blank after the end of a segment but the place of the next frame. If the last frame is
// damaged only that tells where it ends.
inline Result<void> blank_after(const SegmentFile& segment, Position end, const FrameFields& next,
                                std::optional<Position> old_end = {}) {
  StorageFile& file = *segment.file;
  std::vector<std::byte> read(64u << 10);
  VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
  std::uint64_t until = size;
  if (segment.header.is_reused()) {
    until = std::min(size, whole_pages(old_end.value_or(end).value + frame_header_bytes));
    // That is faster than zeros, and no writer relies on the space.
    if (!old_end && until < size) VARVE_TRY(file.erase({until}, {size}));
  }
  // After a failed write-back it may hold what programs do not see any more.
  MediumSource medium(file, segment.name, size, read.size());
  for (std::uint64_t at = end.value; at < until;) {
    // Zeros beyond `until` would need the space that was just freed, which a full disk may keep.
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(read.size(), until - at));
    VARVE_TRY_ASSIGN(const std::size_t got, file.read_at({at}, std::span(read).first(wanted)));
    if (got == 0) break;
    VARVE_TRY_ASSIGN(const Bytes held, medium.at({at}, got));
    if (!all_zero(Bytes(read).first(got)) || !all_zero(held.first(got)))
      VARVE_TRY(file.write_zeros({at}, {at + got}));
    at += got;
  }
  std::array<std::byte, frame_header_bytes> place{};
  store_header_words(place.data(), open_header(next, 0, segment.header.salt, end));
  VARVE_TRY(file.write_at(end, place));
  return file.sync();
}

inline Result<void> truncate_files(StorageBackend& storage, Manifest& manifest,
                                   std::optional<Position> old_end) {
  std::uint64_t end_offset = manifest.next_offset;
  if (!manifest.segments.empty() && !manifest.segments.back().sealed) {
    const SegmentMeta& last = manifest.segments.back();
    const auto file =
        SegmentFile::open(storage, last.name(), OpenMode::write, manifest.log, last.id);
    if (!file) return missing_is_damage(file.error(), last.name());
    VARVE_TRY(blank_after(
        **file, {last.end_position},
        {last.end_offset, last.end_sequence, manifest.append_time_ms, manifest.epoch(), 0},
        old_end));
    // If a power loss brought it back, it would pass for that of other entries with the same end.
    if (storage.remove(index_name({last.base_offset}))) VARVE_TRY(storage.sync_names());
    end_offset = last.end_offset;
  }
  manifest.truncating = false;
  return remove_in_the_way(storage, manifest, end_offset);
}

inline Result<void> finish_truncation(StorageBackend& storage, Manifest& manifest) {
  // The manifest that asks for it may have its name, and not durably, if its writer died.
  VARVE_TRY(storage.sync_names());
  VARVE_TRY(truncate_files(storage, manifest));
  ++manifest.generation;
  return commit_manifest(storage, manifest);
}

}  // namespace varve::inline v0::detail
