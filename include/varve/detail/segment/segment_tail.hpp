// The tail of a sealed segment: frames after its end, which a suffix truncation has removed.
#pragma once

#include <string>

#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/store/frame_reader.hpp"

namespace varve::inline v0::detail {

// Any other segment ends in zeros, an empty frame header or a torn frame.
inline Result<bool> has_tail(StorageBackend& storage, const SegmentMeta& meta, LogId log) {
  VARVE_TRY_ASSIGN(const auto segment, open_listed(storage, meta, log));
  VARVE_TRY_ASSIGN(const std::uint64_t size, segment->file->size());
  if (size <= meta.end_position) return false;
  MediumSource source(*segment->file, segment->name, size, 4096);
  VARVE_TRY_ASSIGN(const Frame next,
                   FrameReader(source, segment->header.salt).read({meta.end_position}));
  return next.good() && (next.state == FrameState::sealed || next.count != 0);
}

// Durably copies the segment without its tail. The copy is the same segment, so it can take the
// file's place without a commit, and whoever has the old file sees no change.
inline Result<void> copy_without_tail(StorageBackend& storage, const SegmentMeta& meta, LogId log,
                                      const std::string& name) {
  VARVE_TRY_ASSIGN(const auto segment, open_listed(storage, meta, log));
  VARVE_TRY_ASSIGN(const auto copy, storage.open(name, OpenMode::create));
  VARVE_TRY(copy->allocate(meta.end_position));
  VARVE_TRY_ASSIGN(const std::uint64_t size, copy_bytes(*segment->file, *copy, meta.end_position));
  if (size < meta.end_position)
    return damage_error(meta.name(), too_short(size, meta.end_position));
  return copy->sync();
}

}  // namespace varve::inline v0::detail
