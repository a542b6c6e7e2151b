// Log: looking up one record by offset or by time.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "log/log_impl.hpp"
#include "read/reader_impl.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/policy/clock_skew.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

// Collects TimeMarks while a search reads a segment from one of them on.
class TimeMarker {
 public:
  TimeMarker() = default;  // collects none
  TimeMarker(std::shared_ptr<const SegmentFile> file, const TimeMark& from, std::uint64_t end)
      : file_(std::move(file)), newest_ms_(from.newest_ms), end_(end) {}

  void note(const RecordView& record) {
    if (record.offset.value >= end_) return;
    if (bytes_ >= TimeMarks::interval_bytes) {
      marks_.push_back({record.offset.value, newest_ms_});
      bytes_ = 0;
    }
    newest_ms_ = std::max<std::int64_t>(newest_ms_, record.timestamp.time_since_epoch().count());
    bytes_ +=
        record_bytes + record.key.value_or(Bytes()).size() + record.value.value_or(Bytes()).size();
  }

  // Between small frames the index is as good, and needs no memory.
  bool is_useful() const noexcept { return marks_.size() >= 3; }
  void store() const { file_->time_marks->add(marks_); }

 private:
  static constexpr std::uint64_t record_bytes = 32;  // the work for an empty record

  std::shared_ptr<const SegmentFile> file_;
  std::int64_t newest_ms_ = no_time;
  std::uint64_t end_ = 0;
  std::uint64_t bytes_ = 0;  // since the last mark
  std::vector<TimeMark> marks_;
};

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
      const auto list = core_.current.list();
      TimeMarker marker;
      VARVE_TRY_ASSIGN(const OffsetRange range, candidates(*list, from, marker));
      Reader reader = log_.reader(range.begin, {.visible = Visible::committed});
      std::optional<Offset> found;
      bool skips = false;
      for (const RecordView& record : reader) {
        marker.note(record);
        if (record.timestamp < time_) {
          suspect = offset_max;
          from = record.offset.value;
          skips = record.offset >= range.end;
          if (skips) break;
        } else if (is_from_wrong_clock(record)) {
          suspect = std::min(suspect, record.offset);
        } else {
          found = record.offset;
          break;
        }
      }
      VARVE_TRY(reader.status());
      // With another list, the reader may have read the segment's replacement.
      if (marker.is_useful() && core_.current.list() == list) marker.store();
      if (!skips) return std::min(suspect, found.value_or(reader.next_offset()));
    }
  }

 private:
  // From the first offset that the indexes do not rule out to the end of its segment. Sets `marker`
  // if the newest timestamp before that offset is known.
  Result<OffsetRange> candidates(const SegmentList& list, std::uint64_t from,
                                 TimeMarker& marker) const {
    const std::int64_t wanted = time_.time_since_epoch().count();
    SegmentTable::Iterator sealed = list.sealed.skip_older(wanted);
    while (sealed != list.sealed.end() &&
           ((*sealed).newest_ms < wanted || (*sealed).end_offset <= from))
      ++sealed;
    Segment segment;
    if (sealed != list.sealed.end()) {
      VARVE_TRY_ASSIGN(segment, core_.segments.open(*sealed));
    } else if (list.active) {
      segment = list.active->segment;
    } else if (!list.sealed.empty()) {
      from = std::max(from, list.sealed.back().end_offset);
    }
    // Indexes include records that readers do not see yet.
    const std::uint64_t visible = core_.visible_end(Visible::committed);
    if (!segment.file()) return OffsetRange{{std::min(from, visible)}, offset_max};

    const SegmentMeta& meta = segment.meta();
    const std::uint64_t indexed_end =
        segment.is_growing() ? core_.marks.end.load(std::memory_order_acquire) : meta.end_offset;
    TimeMark mark{meta.base_offset};
    if (const auto entry = segment.find(time_); entry && entry->offset < indexed_end)
      mark = {std::max(entry->offset, mark.offset), entry->newest_ms};
    mark = segment.file()->time_marks->improve(mark, wanted);
    from = std::min(std::max(from, mark.offset), visible);
    if (from == mark.offset) marker = {segment.file(), mark, meta.end_offset};
    return OffsetRange{{from}, {meta.end_offset}};
  }

  // A future timestamp that the application set does not move the log's append time.
  bool is_from_wrong_clock(const RecordView& record) {
    if (!is_future(record.timestamp.time_since_epoch().count(), clock_ms_) ||
        is_future(time_.time_since_epoch().count(), clock_ms_))
      return false;
    if (!last_append_) {
      Reader last = log_.reader(Offset{core_.visible_end(Visible::committed)} - 1,
                                {.visible = Visible::committed});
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

// The first record from `from` on that is not damaged; nullopt if there is none.
Result<std::optional<RecordView>> first_intact(Reader& reader, Offset from) {
  for (reader.seek(from);;) {
    auto record = reader.next();
    if (record.has_value() || record.error() != Errc::corrupt) return record;
    const auto damaged = record.error().damaged_offsets();
    if (!damaged || damaged->end <= from) return record;
    from = damaged->end;
    reader.seek(from);
  }
}

// Append times never decrease, so this needs no index of its own.
Result<Offset> search_append_time(const Log& log, const LogCore& core, Timestamp time) {
  const Offset end{core.visible_end(Visible::committed)};
  Reader reader = log.reader(end, {.until = end, .visible = Visible::committed});
  Offset low = std::min(Offset{core.marks.start.load(std::memory_order_acquire)}, end);
  for (Offset high = end; low < high;) {
    const Offset middle = low + (high - low) / 2;
    VARVE_TRY_ASSIGN(const auto record, first_intact(reader, middle));
    if (record && record->append_time < time)
      low = record->offset + 1;
    else
      high = middle;
  }
  // Damaged records from here on may have been appended at any time up to the next intact one.
  reader.seek(low);
  VARVE_TRY_ASSIGN(const auto found, reader.next());
  return found ? found->offset : end;
}

// Repeats the search if the log has changed under it.
template <class Search>
Result<Offset> search_beside_writer(LogCore& core, const Search& search) {
  if (core.refresher) VARVE_TRY(core.refresher->refresh());
  for (int attempt = 1;;) {
    const std::uint64_t version = core.current.list_number();
    const std::uint64_t start = core.marks.start.load(std::memory_order_acquire);
    auto found = search();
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

}  // namespace
}  // namespace detail

Result<void> Log::Impl::await_acknowledged(std::uint64_t end) const {
  if (end <= core->visible_end(Visible::acknowledged)) return {};
  const detail::Deadline deadline = detail::deadline_after(std::chrono::seconds(3));
  // With Background::manual, nobody else may sync what append_async() has queued.
  VARVE_TRY_ASSIGN(const bool is_visible,
                   appender
                       ? report_failure(appender->flusher().wait_durable(end, deadline))
                       : detail::wait_visible(*core, end - 1, Visible::acknowledged, deadline));
  if (is_visible) return {};
  return detail::unsynced_error({end - 1});
}

Result<Offset> Log::find(Timestamp time) const {
  VARVE_TRY(impl_->check_open());
  impl_->show_queued();
  detail::LogCore& core = *impl_->core;
  return detail::search_beside_writer(core,
                                      [&] { return detail::TimeSearch(*this, core, time).run(); });
}

Result<Offset> Log::find_append_time(Timestamp time) const {
  VARVE_TRY(impl_->check_open());
  impl_->show_queued();
  detail::LogCore& core = *impl_->core;
  return detail::search_beside_writer(
      core, [&] { return detail::search_append_time(*this, core, time); });
}

Result<OwnedRecord> Log::read(Offset offset) const {
  VARVE_TRY(impl_->check_open());
  VARVE_TRY(impl_->await_queued(offset + 1, Visible::committed));
  const OffsetRange held{start_offset(), {impl_->core->visible_end(Visible::committed)}};
  const auto absent = [&](const std::string& why) {
    return detail::range_error("offset " + std::to_string(offset.value) + why, held);
  };
  if (offset >= held.end && impl_->follower) VARVE_TRY(impl_->follower->refresh_end());
  if (offset < held.begin || offset >= held.end)
    return absent(" is not in [" + std::to_string(held.begin.value) + ", " +
                  std::to_string(held.end.value) + ")");
  VARVE_TRY(impl_->await_acknowledged(offset.value + 1));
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
