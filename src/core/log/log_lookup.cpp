// Log: looking up one record by offset or by time.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "log/log_impl.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/policy/clock_skew.hpp"

namespace varve::inline v0 {

using namespace detail;

namespace {

class TimeSearch {
 public:
  TimeSearch(const Log& log, LogCore& core, Timestamp time)
      : log_(log),
        core_(core),
        time_(time),
        clock_ms_(now_ms(core.options.environment.get(), Precision::exact)) {}

  // A record that got its timestamp from a clock that was ahead would match every search. It was
  // appended before the next record with a plausible timestamp, so it matches only if that does.
  Result<Offset> run() {
    std::uint64_t from = core_.marks.start.load(std::memory_order_acquire);
    Offset suspect = offset_max;
    for (;;) {
      VARVE_TRY_ASSIGN(const OffsetRange range, candidates(from));
      Reader reader = log_.reader(range.begin);
      bool skips = false;
      for (const RecordView& record : reader) {
        if (record.timestamp < time_) {
          suspect = offset_max;
          from = record.offset.value;
          skips = record.offset >= range.end;
          if (skips) break;
        } else if (is_from_wrong_clock(record)) {
          suspect = std::min(suspect, record.offset);
        } else {
          return std::min(suspect, record.offset);
        }
      }
      VARVE_TRY(reader.status());
      if (!skips) return std::min(suspect, reader.next_offset());
    }
  }

 private:
  // From the first offset that the indexes do not rule out to the end of its segment.
  Result<OffsetRange> candidates(std::uint64_t from) const {
    const std::int64_t wanted = time_.time_since_epoch().count();
    const auto list = core_.current.list();
    SegmentTable::Iterator segment = list->sealed.begin();
    while (segment != list->sealed.end() &&
           ((*segment).newest_ms < wanted || (*segment).end_offset <= from))
      ++segment;
    std::optional<IndexEntry> entry;
    std::uint64_t indexed_end = 0;
    Offset segment_end = offset_max;
    if (segment != list->sealed.end()) {
      VARVE_TRY_ASSIGN(const Segment open, core_.segments.open(*segment));
      from = std::max(from, (*segment).base_offset);
      segment_end.value = indexed_end = (*segment).end_offset;
      entry = open.find(time_);
    } else if (list->active) {
      from = std::max(from, list->active->segment.meta().base_offset);
      indexed_end = core_.marks.end.load(std::memory_order_acquire);
      entry = list->active->segment.find(time_);
    } else if (!list->sealed.empty()) {
      from = std::max(from, list->sealed.back().end_offset);
    }
    if (entry && entry->offset < indexed_end) from = std::max(from, entry->offset);
    // Indexes include records that readers do not see yet.
    return OffsetRange{{std::min(from, core_.visible_end(Visible::committed))}, segment_end};
  }

  // A future timestamp that the application set does not move the log's append time.
  bool is_from_wrong_clock(const RecordView& record) {
    if (!is_future(record.timestamp.time_since_epoch().count(), clock_ms_) ||
        is_future(time_.time_since_epoch().count(), clock_ms_))
      return false;
    if (!last_append_) {
      Reader last = log_.reader(Offset{core_.visible_end(Visible::committed)} - 1);
      last_append_ = last.advance() ? last.record().append_time : Timestamp::min();
    }
    return record.timestamp <= std::max(*last_append_, record.append_time);
  }

  const Log& log_;
  LogCore& core_;
  const Timestamp time_;
  const std::int64_t clock_ms_;
  std::optional<Timestamp> last_append_{};
};

}  // namespace

Result<Offset> Log::find(Timestamp time) const {
  impl_->show_queued();
  LogCore& core = *impl_->core;
  if (core.refresher) VARVE_TRY(core.refresher->refresh());
  for (int attempt = 1;;) {
    const std::uint64_t version = core.current.list_number();
    const std::uint64_t start = core.marks.start.load(std::memory_order_acquire);
    auto found = TimeSearch(*this, core, time).run();
    if (found) return found;
    // The records that were searched may have been truncated or replaced meanwhile.
    if (core.refresher) VARVE_TRY(core.refresher->refresh_structure());
    const bool truncated = core.marks.start.load(std::memory_order_acquire) != start;
    // Truncation may overtake the search any number of times, and that is never an error.
    if (truncated && found.error() == Errc::offset_out_of_range) continue;
    const bool changed = truncated || core.current.list_number() != version;
    if (!changed || attempt++ == attempts_beside_writer)
      return in_log(*core.storage, found.error());
  }
}

Result<OwnedRecord> Log::read(Offset offset) const {
  VARVE_TRY(impl_->await_queued(offset + 1, Visible::committed));
  const OffsetRange held{start_offset(), high_watermark()};
  const auto absent = [&](const std::string& why) {
    return detail::range_error("offset " + std::to_string(offset.value) + why, held);
  };
  if (offset >= held.end && impl_->follower) VARVE_TRY(impl_->follower->refresh_end());
  if (offset < held.begin || offset >= held.end)
    return absent(" is not in [" + std::to_string(held.begin.value) + ", " +
                  std::to_string(held.end.value) + ")");
  Reader cursor = reader(offset, {.until = offset + 1});
  std::optional<OwnedRecord> record;
  // The second advance() reports a disk failure during the copy.
  while (cursor.advance()) record = to_owned(cursor.record());
  // Damage after the record can only be that of the log's end.
  if (auto status = cursor.status(); !status && (!record || status.error() != Errc::corrupt))
    return status.error();
  if (!record) return absent(" has no record: compaction, salvage or truncation removed it");
  return *std::move(record);
}

}  // namespace varve::inline v0
