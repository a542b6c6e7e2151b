#include "place.hpp"

#include <algorithm>
#include <cstdint>

namespace varve::cli {
namespace {

// In a replicated log, a new leader may still overwrite what follows the high watermark.
Offset visible_end(const Log& log, Visible visible) {
  return visible == Visible::appended ? log.end_offset() : log.high_watermark();
}

// Compaction and salvage leave offsets without records, so they must be counted.
Result<Offset> offset_of_last(const Log& log, std::uint64_t records, Counting counting,
                              Visible visible) {
  const Offset start = log.start_offset();
  const Offset end = std::max(start, visible_end(log, visible));
  if (records == 0) return end;
  if (records >= end - start) return start;
  Reader counter = log.reader(end, {.visible = visible, .newest_first = true});
  Offset first = end;
  for (; records > 0 && counter.advance(); --records) first = counter.record().offset;
  const Result<void> counted = counter.status();
  if (counted) return records == 0 ? first : start;
  if (counting == Counting::exact || counted.error() == Errc::unsupported_format)
    return counted.error();
  return std::max(start, first - records);
}

}  // namespace

Result<Offset> offset_of(const Log& log, const Place& place, Counting counting, Visible visible) {
  if (const auto* offset = std::get_if<Offset>(&place)) return *offset;
  if (const auto* time = std::get_if<Timestamp>(&place)) return log.find(*time);
  if (const auto* last = std::get_if<Last>(&place))
    return offset_of_last(log, last->records, counting, visible);
  if (std::holds_alternative<End>(place)) return visible_end(log, visible);
  return log.start_offset();
}

}  // namespace varve::cli
