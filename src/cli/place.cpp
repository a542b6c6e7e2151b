#include "place.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>

#include <fmt/format.h>

#include "deletion.hpp"
#include "json.hpp"
#include "varve/detail/base/dry_run.hpp"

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
  Reader counter = reader_of_visible(log, end, {.visible = visible, .newest_first = true});
  Offset first = end;
  for (; records > 0 && counter.advance(); --records) first = counter.record().offset;
  const Result<void> counted = counter.status();
  if (counted) return records == 0 ? first : start;
  if (counting == Counting::exact || counted.error() == Errc::unsupported_format)
    return counted.error();
  return std::max(start, first - records);
}

// What remains of a record after its reader.
struct Dated {
  Offset offset{};
  Timestamp time{};
};

std::optional<Dated> dated(Reader reader, TimeKind kind) {
  if (!reader.advance()) return std::nullopt;
  return Dated{reader.record().offset, time_of(reader.record(), kind)};
}

std::optional<Dated> oldest_in(const Log& log, OffsetRange offsets, TimeKind kind) {
  return dated(log.reader(offsets.begin, {offsets.end, Visible::committed}), kind);
}

Reader backward_reader(const Log& log, OffsetRange offsets) {
  return log.reader(offsets.end, {offsets.begin, Visible::committed, /*newest_first=*/true});
}

std::optional<Dated> newest_in(const Log& log, OffsetRange offsets, TimeKind kind) {
  return dated(backward_reader(log, offsets), kind);
}

OffsetRange offsets_held(const Log& log) { return {log.start_offset(), log.end_offset()}; }

Error outside_data(const Log& log, const Place& place, TimeKind by, const std::string& advice) {
  return {Errc::offset_out_of_range, fmt::format("{} is outside the data: {}; {}", in_words(place),
                                                 data_in_words(log, by), advice)};
}

Error ambiguous_time(const std::string& why) {
  return {Errc::invalid_argument, "the time is ambiguous: " + why};
}

// Timestamps need not be in order, and one from the future must not take older records with it.
Result<Offset> unless_older_follow(const Log& log, Offset from, Timestamp time) {
  Reader reader = backward_reader(log, {from, log.end_offset()});
  for (const RecordView& record : reader)
    if (record.timestamp < time)
      return ambiguous_time(fmt::format(
          "the record at offset {} is later, but the one at {} is earlier; look at them with "
          "'varve read --json', and give an offset",
          from.value, record.offset.value));
  if (const Result<void> status = reader.status(); !status) return status.error();
  return from;
}

// The records that are stored together before `found` have the append time of the first of them.
// Timestamps that the log has set tell which came at or after `time`.
Result<Offset> first_appended_since(const Log& log, Offset found, Timestamp time) {
  const auto next = oldest_in(log, {found, log.end_offset()}, TimeKind::append_time);
  if (next && is_in_future(next->time) && !is_in_future(time))
    return ambiguous_time(fmt::format(
        "the append times from offset {} on are in the future, because a clock was wrong; give an "
        "offset, or add --by timestamp",
        found.value));
  Offset first = found;
  Reader reader = backward_reader(log, {log.start_offset(), found});
  for (const RecordView& record : reader) {
    const bool is_earlier = next ? record.timestamp <= next->time : !is_in_future(record.timestamp);
    if (record.timestamp >= time && is_earlier) {
      // Before release 0.7, a frame took appends for any length of time.
      if (record.timestamp >= record.append_time + append_time_precision)
        return ambiguous_time(fmt::format(
            "the record at offset {} has the append time {}, but may have been appended as late as "
            "its timestamp, {}; give an offset, or add --by timestamp",
            record.offset.value, to_text(record.append_time), to_text(record.timestamp)));
      first = record.offset;
    }
    if (reader.at_batch_end()) break;
  }
  return first;
}

bool is_before_data(const Log& log, Offset found, Timestamp time, TimeKind by) {
  const auto oldest = oldest_in(log, offsets_held(log), by);
  return oldest && found <= oldest->offset && time < oldest->time;
}

Result<Offset> time_to_go_back(const Log& log, Offset found, Timestamp time, TimeKind by) {
  const bool by_append = by == TimeKind::append_time;
  Result<Offset> from =
      by_append ? first_appended_since(log, found, time) : unless_older_follow(log, found, time);
  if (!from) return from;
  const auto newest = newest_in(log, offsets_held(log), by);
  // The millisecond after the last record stands for the end, as the offset after it does.
  const bool is_after =
      *from >= log.end_offset() && (!newest || time - Timestamp::duration(1) > newest->time);
  if (!is_after && !is_before_data(log, found, time, by)) return from;
  // Compaction moves append times, so its refusal has the better reason.
  if (const auto allowed = detail::check_truncate_suffix(log, *from); !allowed)
    return allowed.error();
  return outside_data(log, time, by,
                      by_append ? "give a time in that range, or add --by timestamp to go by the "
                                  "records' own times"
                                : "give a time in that range");
}

bool has_records(const Log& log, std::uint64_t count) {
  Reader reader = log.reader(log.start_offset(), {.visible = Visible::committed});
  while (count > 0 && reader.advance()) --count;
  return count == 0;
}

}  // namespace

Reader reader_of_visible(const Log& log, Offset from, const ReadOptions& options) {
  Reader reader = log.reader(options.newest_first ? Offset{0} : offset_max, options);  // no records
  reader.seek(from);
  return reader;
}

Result<Offset> offset_of(const Log& log, const Place& place, Counting counting, Visible visible,
                         TimeKind by) {
  if (const auto* offset = std::get_if<Offset>(&place)) return *offset;
  if (const auto* time = std::get_if<Timestamp>(&place))
    return by == TimeKind::timestamp ? log.find(*time) : log.find_append_time(*time);
  if (const auto* last = std::get_if<Last>(&place))
    return offset_of_last(log, last->records, counting, visible);
  if (std::holds_alternative<End>(place)) return visible_end(log, visible);
  return log.start_offset();
}

Result<Offset> offset_to_change(const Log& log, const Place& place, TimeKind by, Change change) {
  Result<Offset> found = offset_of(log, place, Counting::exact, Visible::committed, by);
  if (!found) return found;
  const OffsetRange held = offsets_held(log);
  if (*found > held.end || (*found < held.begin && change != Change::trim))
    return outside_data(log, place, by,
                        fmt::format("give one from {} to {}", held.begin.value, held.end.value));
  if (const auto* last = std::get_if<Last>(&place); last != nullptr && change == Change::go_back &&
                                                    *found == held.begin &&
                                                    !has_records(log, last->records))
    return Error(Errc::offset_out_of_range,
                 fmt::format("there are fewer than {}: {}; give a lower count, or an offset",
                             counted(last->records, "record"), data_in_words(log, by)));
  const auto* const time = std::get_if<Timestamp>(&place);
  if (time == nullptr) return std::max(*found, held.begin);
  if (change == Change::go_back) return time_to_go_back(log, *found, *time, by);
  if (*found >= log.high_watermark() && is_in_future(*time))
    return outside_data(log, place, by, "give a time that has passed, or an offset");
  if (change == Change::pin && held.begin > Offset{} && is_before_data(log, *found, *time, by))
    return outside_data(log, place, by, "give a later time, or start");
  return found;
}

std::string times_in_words(const Log& log, OffsetRange offsets, TimeKind kind) {
  const auto oldest = oldest_in(log, offsets, kind);
  const auto newest = newest_in(log, offsets, kind);
  if (!oldest || !newest) return "";
  return fmt::format("{} from {} to {}",
                     kind == TimeKind::timestamp ? "timestamps" : "append times",
                     to_text(oldest->time), to_text(newest->time));
}

std::string data_in_words(const Log& log, TimeKind kind) {
  const OffsetRange held = offsets_held(log);
  const std::string times = times_in_words(log, held, kind);
  return fmt::format("the log has the offsets [{}, {}){}{}", held.begin.value, held.end.value,
                     times.empty() ? "" : ", with ", times);
}

}  // namespace varve::cli
