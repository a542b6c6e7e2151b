// Listing: which segments belong to a log, by its manifest and the files in its directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The end of the segments whose extent the manifest knows.
inline TailStart tail_start(const Manifest& manifest) {
  const auto& segments = manifest.segments;
  LogEnd end{manifest.next_offset, manifest.next_sequence, manifest.next_position,
             manifest.append_time_ms};
  std::size_t sealed = segments.size();
  if (sealed > 0 && !segments.back().sealed) {
    --sealed;
    const SegmentMeta& active = segments.back();
    if (!manifest.clean)
      end = {active.base_offset, active.base_sequence, active.base_position, end.append_time_ms};
  }
  if (sealed > 0) {
    end.segment_id = segments[sealed - 1].named_id();
    end.segment_end = segments[sealed - 1].named_end();
  }
  return {end, manifest.least_end_offset()};
}

// Returns the segments that the manifest lists, from the one with index `first`, followed by those
// created after it was written. None is opened yet. Other segment files are added to
// `inventory.unknown`.
inline Result<std::vector<ScannedSegment>> list_segments(StorageBackend& storage,
                                                         const Manifest& manifest,
                                                         Inventory& inventory,
                                                         std::size_t first = 0) {
  std::vector<ScannedSegment> segments;
  for (std::size_t i = first; i < manifest.segments.size(); ++i) {
    const SegmentMeta& meta = manifest.segments[i];
    segments.push_back({meta, true, meta.sealed || manifest.clean});
  }
  const std::uint64_t known_end = tail_start(manifest).end.next_offset;
  VARVE_TRY_ASSIGN(const auto begun, begun_since(storage, manifest, known_end, inventory));
  for (const std::uint64_t base_offset : begun) {
    SegmentMeta& meta = segments.emplace_back().meta;
    meta.base_offset = meta.end_offset = base_offset;
  }
  return segments;
}

// Why an unlisted segment cannot have been created after the manifest, or nullopt if it can.
inline std::optional<Damage> check_unlisted(const Manifest& manifest, const SegmentMeta& meta) {
  if (manifest.clean) return file_damage(meta.name(), "the segment is not listed in the manifest");
  if (meta.id < manifest.next_segment_id)
    return file_damage(meta.name(),
                       "the segment is older than the manifest, which does not list it");
  return std::nullopt;
}

// What is found at the end of a closed segment. Closing leaves an empty frame header there.
enum class CleanEnd : std::uint8_t {
  good,   // that header, damaged or not
  blank,  // zeros: the segment is an older copy, or was zeroed
  more,   // a frame: the manifest is an older copy
};

inline Result<CleanEnd> look_at_clean_end(ByteSource& source, std::uint64_t salt, Position end) {
  VARVE_TRY_ASSIGN(const Frame frame, FrameReader(source, salt).read(end));
  if (frame.state == FrameState::blank) return CleanEnd::blank;
  const bool more = frame.state == FrameState::sealed || frame.header_valid ||
                    (frame.state == FrameState::open && frame.count > 0);
  return more ? CleanEnd::more : CleanEnd::good;
}

}  // namespace varve::inline v0::detail
