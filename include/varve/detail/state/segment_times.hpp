// When the records of a segment were appended, as its frames tell.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "varve/detail/segment/control_frame.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/segment_cache.hpp"
#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

// The append time of the first frame of records of a segment that is still written to and ends
// there; nullopt if there is none.
std::optional<std::int64_t> first_append_ms(const SegmentFile& file, Position end);

// When the first record of a sealed segment was appended; nullopt if it cannot be said.
std::optional<std::int64_t> first_append_ms(SegmentCache& segments, const SegmentMeta& sealed);

// When the last record of sealed[i] was appended, or one after it: `active` is the segment after
// them all, null if there is none, and `log_ms` when the log got its last record. Nullopt if it
// cannot be said.
std::optional<std::int64_t> last_append_ms(SegmentCache& segments,
                                           std::span<const SegmentMeta> sealed,
                                           const ActiveView* active, std::size_t i,
                                           std::int64_t log_ms = no_time);

// The append time of a frame of a segment whose frames end there; nullopt if there is none, or none
// of that kind.
inline std::optional<std::int64_t> time_of_frame(const SegmentFile& file, Position end,
                                                 Position position,
                                                 std::optional<ControlKind> kind) {
  const auto frame = SegmentFrames(file, end).read(position);
  if (!frame || !frame->good() || control_kind(*frame) != kind) return std::nullopt;
  return frame->header.append_time_ms;
}

inline std::optional<std::int64_t> first_append_ms(const SegmentFile& file, Position end) {
  const SegmentFrames frames(file, end);
  for (Position at = after_begin; at < end;) {
    const auto frame = frames.read(at);
    if (!frame || !frame->good()) break;
    // A replicator's own entry repeats the time of the previous record, or 0 in a new log.
    if (!frame->header.is_control()) return frame->header.append_time_ms;
    at = frame->end();
  }
  return std::nullopt;
}

inline std::optional<std::int64_t> first_append_ms(SegmentCache& segments,
                                                   const SegmentMeta& sealed) {
  const auto opened = segments.open(sealed);
  if (!opened) return std::nullopt;
  return time_of_frame(*opened->file(), {sealed.end_position}, {segment_header_bytes},
                       ControlKind::segment_begin);
}

inline std::optional<std::int64_t> last_append_ms(SegmentCache& segments,
                                                  std::span<const SegmentMeta> sealed,
                                                  const ActiveView* active, std::size_t i,
                                                  std::int64_t log_ms) {
  const auto open = [&](std::size_t which) -> std::shared_ptr<const SegmentFile> {
    if (which == sealed.size()) return active != nullptr ? active->segment.file() : nullptr;
    const auto opened = segments.open(sealed[which]);
    return opened ? opened->file() : nullptr;
  };
  const Position end{sealed[i].end_position};
  if (end.value >= segment_header_bytes + end_frame_bytes) {
    if (const auto file = open(i)) {
      if (const auto time =
              time_of_frame(*file, end, {end.value - end_frame_bytes}, ControlKind::segment_end))
        return time;
    }
  }
  // One that was torn, or salvaged, has no end. Its successor's begin is not earlier.
  if (const auto successor = open(i + 1)) {
    if (const auto time = time_of_frame(*successor, after_begin, {segment_header_bytes},
                                        ControlKind::segment_begin))
      return time;
  }
  // Nor is the log's last append, which is all there is to go by while none comes after a crash.
  if (log_ms == no_time) return std::nullopt;
  return log_ms;
}

}  // namespace varve::inline v0::detail
