// Writes single frames over damaged ones in the segment of a replica. The caller syncs the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::inline v0::detail {

// The same frame that a writer would have left there.
inline Result<void> write_frame(StorageFile& file, Position position, const FrameFields& fields,
                                Bytes body, BodySum sum, std::uint32_t records,
                                std::uint64_t salt) {
  std::vector<std::byte> frame;
  put_frame(frame, fields, body, sum, records, sync_lag_unknown, salt, position);
  return file.write_at(position, frame);
}

inline std::size_t count_before(const SegmentTable& sealed, const SegmentMeta& meta) {
  return sealed.count_before(
      [&](const SegmentMeta& one) { return one.base_sequence < meta.base_sequence; });
}

// A segment's first frame, if it is damaged: what precedes the segment is known.
inline Result<void> repair_begin(const CurrentVersion& current, StorageFile& file,
                                 const Segment& held, const FrameReader& frames,
                                 const FrameFields& first) {
  VARVE_TRY_ASSIGN(const Frame found, frames.read({segment_header_bytes}));
  if (found.good()) return {};
  BeginBody begin{held.meta().base_position, 0, 0};
  const SegmentTable sealed = current.list()->sealed;
  const std::size_t before = count_before(sealed, held.meta());
  if (before > 0) {
    const SegmentMeta predecessor = sealed[before - 1];
    begin = {begin.base_position, predecessor.named_id(), predecessor.named_end()};
  }
  FrameFields fields = first;
  fields.flags = flag_control;
  const auto body = encode(begin);
  return write_frame(file, {segment_header_bytes}, fields, body, BodySum(body), 0,
                     held.file()->header.salt);
}

// A sealed segment's last frame, if it is damaged.
inline Result<void> repair_end(StorageFile& file, Position position, const FrameReader& frames,
                               const FrameFields& fields) {
  VARVE_TRY_ASSIGN(const Frame found, frames.read(position));
  if (found.good()) return {};
  const auto body = encode_end();
  return write_frame(file, position, fields, body, BodySum(body), 0, frames.salt());
}

}  // namespace varve::inline v0::detail
