#include "place.hpp"

#include <algorithm>
#include <cstdint>

namespace varve::cli {
namespace {

// In a replicated log, a new leader may still overwrite what follows the high watermark.
Offset visible_end(const Log& log, Visible visible) {
  return visible == Visible::appended ? log.end_offset() : log.high_watermark();
}

// Compaction and salvage leave offsets without records, so this counts records in a window that
// doubles until it has enough of them.
Result<Offset> offset_of_last(const Log& log, std::uint64_t records, Counting counting,
                              Visible visible) {
  const Offset start = log.start_offset();
  const Offset end = std::max(start, visible_end(log, visible));
  if (records == 0) return end;
  if (records >= end - start) return start;
  for (std::uint64_t window = records;; window = std::min(2 * window, end - start)) {
    const Offset from{end.value - window};
    Reader counter = log.reader(from, {end, visible});
    std::uint64_t found = 0;
    while (counter.advance()) ++found;
    if (const auto counted = counter.status(); !counted) {
      if (counting == Counting::exact || counted.error() == Errc::unsupported_format)
        return counted.error();
      return from;
    }
    if (found < records && from > start) continue;
    if (found <= records) return from;
    Reader skipper = log.reader(from, {end, visible});
    while (found-- > records && skipper.advance()) {
    }
    if (const auto skipped = skipper.status(); !skipped) return skipped.error();
    return skipper.next_offset();
  }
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
