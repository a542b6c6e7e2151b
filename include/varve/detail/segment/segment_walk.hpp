// SegmentWalk: goes through a segment frame by frame, and checks that each continues the one before
// it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>

#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/detail/store/frame_records.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

class SegmentWalk {
 public:
  SegmentWalk(FrameReader frames, SegmentState state, bool ended = false)
      : frames_(frames), state_(state), ended_(ended) {}

  const SegmentState& state() const noexcept { return state_; }
  const FrameReader& frames() const noexcept { return frames_; }
  bool ended() const noexcept { return ended_; }  // a segment_end was walked over

  // The frame at the walk's position, verified and in its place; a frame that does not continue the
  // walk is bad. Does not move. Also finds the greatest timestamp in the frame.
  Result<Frame> read() {
    VARVE_TRY_ASSIGN(Frame frame, frames_.read(state_.position));
    if (frame.state != FrameState::sealed && frame.state != FrameState::open) return frame;
    const char* wrong = check(frame);
    if (wrong != nullptr) {
      frame.state = FrameState::bad;
      frame.header_valid = false;
      frame.what = wrong;
    }
    return frame;
  }

  // Like read(), but takes a sealed frame of records by its header. The greatest timestamp is then
  // unknown, and counts as the greatest possible. Nullopt: call read().
  Result<std::optional<Frame>> skim() {
    VARVE_TRY_ASSIGN(Frame frame, frames_.read_unverified(state_.position));
    if (!frame.header_valid || frame.header.is_control() || frame.header.is_compacted() ||
        frame.count == 0 || check_place(frame) != nullptr)
      return std::optional<Frame>();
    frame.state = FrameState::sealed;
    newest_ms_ = std::numeric_limits<std::int64_t>::max();
    sequences_ = 1;
    return std::optional(frame);
  }

  // The greatest timestamp up to and including the frame that read() returned last.
  std::int64_t newest_ms() const noexcept { return std::max(state_.newest_ms, newest_ms_); }

  // Moves over the frame that read() returned last, sealed or open.
  void accept(const Frame& frame) noexcept {
    state_.append_time_ms = frame.header.append_time_ms;
    state_.newest_ms = newest_ms_;
    state_.next_offset = frame.end_offset();
    if (frame.header.is_entry()) {
      state_.next_sequence = frame.header.sequence + 1;
    } else if (!frame.header.is_control()) {
      state_.next_sequence = frame.header.sequence + sequences_;
    } else if (const auto gap = parse_gap(frame)) {
      state_.next_offset = gap->next_offset;
      state_.next_sequence = gap->next_sequence;
    } else if (control_kind(frame) == ControlKind::segment_end) {
      ended_ = true;
    }
    state_.position = frame.end();
  }

  // Goes on after damage at a frame that probe() found: only what it says of itself is known.
  void resume_at(const Frame& frame) noexcept {
    state_.position = frame.position;
    state_.next_offset = frame.header.base_offset;
    state_.next_sequence = frame.header.sequence;
    state_.append_time_ms = no_time;
  }

 private:
  // What is wrong with a verified frame here, or nullptr.
  const char* check(const Frame& frame) noexcept {
    newest_ms_ = state_.newest_ms;
    sequences_ = 0;
    if (const char* wrong = check_place(frame)) return wrong;
    return frame.header.is_control() ? check_control(frame) : check_records(frame);
  }

  const char* check_place(const Frame& frame) const noexcept {
    const FrameHeader& header = frame.header;
    if (ended_) return "a frame after the segment's end";
    if (header.base_offset != state_.next_offset)
      return "the frame's base offset does not continue the frame before it";
    if (header.sequence != state_.next_sequence)
      return "the frame's sequence number does not continue the frame before it";
    if (header.append_time_ms < state_.append_time_ms && state_.append_time_ms != no_time)
      return "the frame's time is before that of the frame before it";
    if (header.base_offset > offset_max.value ||
        frame.end_offset() - header.base_offset > offset_max.value - header.base_offset)
      return "the frame's offsets exceed the greatest offset";
    return nullptr;
  }

  const char* check_control(const Frame& frame) noexcept {
    if (frame.count != 0) return "a control frame with records";
    if (frame.header.is_entry()) return nullptr;
    switch (control_kind(frame).value_or(ControlKind{})) {
      case ControlKind::segment_begin: {
        const auto begin = parse_begin(frame);
        return begin && begin->base_position <= position_max ? nullptr
                                                             : "a malformed segment_begin";
      }
      case ControlKind::segment_end:
        return nullptr;
      case ControlKind::gap: {
        const auto gap = parse_gap(frame);
        if (!gap || gap->next_offset < state_.next_offset || gap->next_offset > offset_max.value)
          return "a malformed gap";
        return nullptr;
      }
    }
    return "a control frame of an unknown kind";
  }

  // Compressed records are not looked into: the check of the body says that they are what was
  // written.
  [[gnu::flatten]] const char* check_records(const Frame& frame) noexcept {
    if (frame.header.is_compressed() && frame.state == FrameState::sealed) {
      const auto prefix = parse_compressed_prefix(frame.body, frame.count);
      if (!prefix) return "the frame's compressed body is malformed";
      sequences_ = 1;
      newest_ms_ = std::max(newest_ms_, prefix->newest_ms);
      if (!frame.header.is_compacted()) return nullptr;
      return FrameRecords::check_cover(frame.end_offset() - frame.header.base_offset, frame.count,
                                       sequences_);
    }
    const auto body = FrameRecords::parse(frame);
    if (!body) return "the frame's table of records is malformed";
    if (const char* wrong = body->check_span(frame.end_offset() - frame.header.base_offset))
      return wrong;
    sequences_ = body->sequences();
    Bytes records = body->records();
    const std::size_t size = records.size();
    for (std::uint32_t i = 0; i < frame.count; ++i) {
      const auto time_ms = skip_record(records, frame.header.append_time_ms);
      if (!time_ms) return "a record in the frame is malformed";
      if (body->has_ends() && body->end_of(i) != size - records.size())
        return "the frame's table does not match its records";
      newest_ms_ = std::max(newest_ms_, *time_ms);
    }
    return records.empty() ? nullptr : "the frame has bytes after its last record";
  }

  FrameReader frames_;
  SegmentState state_;
  std::int64_t newest_ms_ = no_time;
  std::uint64_t sequences_ = 0;  // that the frame that read() returned last takes up
  bool ended_ = false;
};

}  // namespace varve::inline v0::detail
