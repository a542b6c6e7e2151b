#include "retention_plan.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

#include "pin.hpp"
#include "segments.hpp"

namespace varve::cli {
namespace {

// The end of the oldest segments that are too old, or too many.
Result<Offset> end_of_expired(const Log& log, const std::vector<SegmentInfo>& segments,
                              const Retention& retention, bool rolls) {
  const bool has_age = retention.age.count() > 0;
  const Timestamp young = std::chrono::ceil<Timestamp::duration>(std::chrono::system_clock::now()) -
                          retention.age + Timestamp::duration(1);
  const Result<Offset> first_young = has_age ? log.find_append_time(young) : Offset{};
  if (!first_young) return first_young.error();
  std::uint64_t kept = bytes_of(segments);
  // Retention also counts the header of the segment that follows a sealed one. This is an upper
  // bound with the frames of a roll.
  constexpr std::uint64_t roll_bytes_max = 4096 + 256;
  if (rolls || (!segments.empty() && segments.back().sealed)) kept += roll_bytes_max;
  Offset end{};
  for (const SegmentInfo& segment : segments) {
    kept -= segment.bytes;
    const bool is_dated = retention.by_timestamp && segment.newest >= Timestamp{};
    const bool is_old =
        has_age && (is_dated ? segment.newest < young : segment.offsets.end <= *first_young);
    if (!is_old && (retention.bytes == 0 || kept < retention.bytes)) break;
    end = segment.offsets.end;
  }
  return end;
}

// The end of the oldest segments for which Options::log_bytes_max has no room.
Offset end_of_excess(std::vector<SegmentInfo> segments, const Options& options, bool rolls) {
  std::erase_if(segments, [&](const SegmentInfo& one) { return !one.sealed && !rolls; });
  std::uint64_t bytes = bytes_of(segments) + options.segment_bytes;
  Offset end{};
  for (const SegmentInfo& segment : segments) {
    // The oldest counts for no more than a new one.
    const std::uint64_t counted = std::min<std::uint64_t>(segment.bytes, options.segment_bytes);
    bytes -= segment.bytes;
    if (bytes + counted <= options.log_bytes_max) break;
    end = segment.offsets.end;
  }
  return end;
}

}  // namespace

Result<Offset> start_after_retention(const Log& log, const Options& options,
                                     const RetentionRun& run) {
  const auto pins = log.pins();
  if (!pins) return pins.error();
  const auto checkpoint = log.last_checkpoint();
  if (!checkpoint.has_value()) return checkpoint.error();
  const std::vector<SegmentInfo> segments = log.segments();
  const Result<Offset> expired = end_of_expired(log, segments, options.retention, run.rolls);
  if (!expired) return expired.error();

  Offset pinned = offset_max;
  for (const NamedPin& pin : *pins)
    if (!has_expired(pin) && pin.name != run.moved_pin) pinned = std::min(pinned, pin.offset);
  Offset limit = std::min(*expired, pinned);
  const Offset sealed = run.rolls || segments.empty() || segments.back().sealed
                            ? log.end_offset()
                            : segments.back().offsets.begin;
  if (options.delete_consumed && pinned != offset_max)
    limit = std::max(limit, std::min(pinned, sealed));
  if (options.drop_oldest) limit = std::max(limit, end_of_excess(segments, options, run.rolls));
  limit = std::min({limit, run.limit, *checkpoint ? (*checkpoint)->info().offset : offset_max});

  Offset start = log.start_offset();
  for (const SegmentInfo& segment : segments)
    if (segment.offsets.end <= limit) start = std::max(start, segment.offsets.end);
  return start;
}

}  // namespace varve::cli
