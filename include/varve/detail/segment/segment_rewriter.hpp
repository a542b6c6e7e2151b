// SegmentRewriter: writes one segment anew from the intact frames of a damaged one, with gaps for
// what is lost.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/segment/segment_output.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/detail/store/native_body.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The body that a frame which was left open would have got: its records, and where each ends.
inline Bytes sealed_body(const Frame& frame, std::vector<std::byte>& body) {
  std::vector<std::uint32_t> ends;
  RecordView ignored;
  for (Bytes left = frame.body; decode_record(left, frame.header.append_time_ms, ignored);)
    ends.push_back(static_cast<std::uint32_t>(frame.body.size() - left.size()));
  body.assign(frame.body.begin(), frame.body.end());
  body.resize(static_cast<std::size_t>(body_size(frame.body.size(), ends.size())));
  put_ends(body.data() + frame.body.size(), ends);
  return body;
}

class SegmentRewriter {
 public:
  SegmentRewriter(StorageFile& file, const SegmentHeader& header, SegmentMeta meta)
      : header_(header),
        meta_(meta),
        output_(file, header),
        next_offset_(meta.base_offset),
        next_sequence_(meta.base_sequence) {
    meta_.replaced.reset();
    meta_.newest_ms = no_time;  // as long as it has no records
  }

  // `time_ms` and `epoch` are those of the frame before it.
  Result<void> begin(const BeginBody& begin, std::int64_t time_ms, std::uint32_t epoch) {
    time_ms_ = time_ms;
    epoch_ = epoch;
    return control(encode(begin));
  }

  // Whether a frame of records can come next in a segment that ends at `end_offset`. One that goes
  // back, in offsets or in time, cannot: no gap leads there, and what it is doing in the segment
  // nobody knows. Nor can one for which there is no room, which only frames that no writer makes
  // come to.
  bool takes(const Frame& frame, std::uint64_t end_offset) const noexcept {
    constexpr std::uint64_t gap_bytes = frame_header_bytes + gap_body_bytes;
    const std::uint64_t body = frame.state == FrameState::sealed
                                   ? frame.body.size()
                                   : body_size(frame.body.size(), frame.count);
    const Position end = output_.position() + gap_bytes + frame_header_bytes + align_frame(body);
    // The header of an open frame may stand after it for a while, and a gap for good.
    if (end + gap_bytes + frame_header_bytes > Position{header_.capacity}) return false;
    return frame.header.base_offset >= next_offset_ && frame.header.append_time_ms >= time_ms_ &&
           frame.end_offset() <= end_offset;
  }

  // Takes over a frame of records, after a gap if it does not follow.
  Result<void> copy(const Frame& frame) {
    const FrameHeader& header = frame.header;
    time_ms_ = header.append_time_ms;
    epoch_ = header.epoch;
    if (header.base_offset != next_offset_ || header.sequence != next_sequence_)
      VARVE_TRY(gap(header.base_offset, header.sequence));
    std::int64_t newest_ms = no_time;
    std::uint64_t sequences = 1;
    if (header.is_compressed()) {
      newest_ms = parse_compressed_prefix(frame.body, frame.count)->newest_ms;
    } else {
      const auto body = FrameRecords::parse(frame);
      Bytes records = body->records();
      RecordView record;
      while (decode_record(records, header.append_time_ms, record))
        newest_ms = std::max<std::int64_t>(newest_ms, record.timestamp.time_since_epoch().count());
      sequences = body->sequences();
    }
    const bool sealed = frame.state == FrameState::sealed;
    VARVE_TRY(output_.append(
        FrameFields::like(header, header.flags), sealed ? frame.body : sealed_body(frame, body_),
        frame.count, header.is_compacted() ? header.sync_lag : sync_lag_unknown, newest_ms));
    next_offset_ = frame.end_offset();
    next_sequence_ = header.sequence + sequences;
    records_ += frame.count;
    return {};
  }

  // Ends the segment at the given offset and makes it durable, but for its name. Returns what the
  // manifest is to say of it. It gets no segment_end: that would say when the last record came,
  // which the frames that are left do not tell, but what comes after the segment does.
  Result<SegmentMeta> end(std::uint64_t end_offset, std::uint64_t end_sequence) {
    if (next_offset_ != end_offset || next_sequence_ != end_sequence)
      VARVE_TRY(gap(end_offset, end_sequence));
    VARVE_TRY(output_.finish());
    meta_.id = header_.id;
    meta_.end_offset = end_offset;
    meta_.end_sequence = end_sequence;
    meta_.end_position = static_cast<std::uint32_t>(output_.position().value);
    meta_.newest_ms = output_.newest_ms();
    meta_.sealed = true;
    return meta_;
  }

  std::uint64_t records() const noexcept { return records_; }
  std::uint64_t next_sequence() const noexcept { return next_sequence_; }

 private:
  Result<void> gap(std::uint64_t to_offset, std::uint64_t to_sequence) {
    VARVE_TRY(control(encode(GapBody{to_offset, to_sequence})));
    next_offset_ = to_offset;
    next_sequence_ = to_sequence;
    return {};
  }

  Result<void> control(Bytes body) {
    return output_.append({next_offset_, next_sequence_, time_ms_, epoch_, flag_control}, body, 0,
                          sync_lag_unknown, no_time);
  }

  SegmentHeader header_;
  SegmentMeta meta_;
  SegmentOutput output_;
  std::vector<std::byte> body_{};
  std::int64_t time_ms_ = 0;
  std::uint32_t epoch_ = 0;
  std::uint64_t next_offset_ = 0;
  std::uint64_t next_sequence_ = 0;
  std::uint64_t records_ = 0;
};

}  // namespace varve::inline v0::detail
