#include "stream/tiering/overdue_retention.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "stream/tiering/archive_link.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// The time from which a sealed segment's age counts. nullopt if it cannot be read.
std::optional<Timestamp> retention_time(const Log& log, const SegmentInfo& segment,
                                        const Retention& total) {
  if (total.by_timestamp && segment.newest >= Timestamp()) return segment.newest;
  Reader reader = log.reader(segment.offsets.end - 1);
  const auto last = reader.next_batch(batch_codec_id);
  if (!last.has_value() || !*last) return std::nullopt;
  return (*last)->append_time;
}

// Extends `expired`, below which all records have expired, over the archive's objects.
Offset expired_in_archive(const tier::Archive& archive, const Log& log, const Retention& total,
                          Timestamp now, Offset expired) {
  // The marker alone may be that of a later state, which a restore has undone.
  const Offset kept = archive.retention_start(total, now, &log);
  if (kept > archive.offsets().begin) expired = std::max(expired, kept);
  if (!total.by_timestamp || expired <= kept) return expired;
  // The object that stopped it may be deleted already, which the store has not heard of.
  for (const tier::ArchivedSegment& segment : archive.segments()) {
    if (segment.offsets.end <= expired) continue;
    if (!is_too_old(segment.newest >= Timestamp() ? *segment.newest : segment.last_append, total,
                    now))
      break;
    expired = segment.offsets.end;
  }
  return expired;
}

// The same over the segments on disk.
Offset expired_on_disk(const PartitionView& view, const std::vector<SegmentInfo>& segments,
                       const Retention& total, Timestamp now, Offset expired, Offset unheld) {
  std::uint64_t left = 0;
  for (const SegmentInfo& segment : segments) left += segment.bytes;
  for (const SegmentInfo& segment : segments) {
    left -= segment.bytes;
    if (!segment.sealed || segment.offsets.end > unheld) break;
    if (segment.offsets.end <= expired) continue;
    if (total.bytes == 0 || left < total.bytes) {
      if (total.age <= Millis(0)) break;
      // Earlier records were appended earlier, but may have later timestamps.
      if (total.by_timestamp && expired < segment.offsets.begin) break;
      const auto time = retention_time(view.log->core(), segment, total);
      if (!time) continue;
      if (!is_too_old(*time, total, now)) break;
    }
    expired = segment.offsets.end;
  }
  return expired;
}

}  // namespace

void OverdueRetention::check(Partition& partition, const PartitionView& view,
                             const Retention& total, const std::optional<KnownArchive>& known) {
  if (total.bytes == 0 && total.age <= Millis(0)) return;
  const Offset unheld =
      as_offset(permitted(Deletion::expiry, partition.holds(), view.high_watermark));
  const Offset start = as_offset(view.start);
  if (unheld <= start) return;
  const Log& log = view.log->core();
  const auto link = read_link(log);
  if (!link.has_value() || !*link) return;
  const Timestamp now = broker_.expiry_time();
  const Offset uploaded = std::max((*link)->verified, start);

  Offset expired = start;
  const bool is_listed = known && known->archive.offsets().end <= known->trusted_end;
  if (is_listed) expired = expired_in_archive(known->archive, log, total, now, expired);
  const std::vector<SegmentInfo> segments = log.segments();
  if (!segments.empty() && (!is_listed || segments.back().offsets.begin > uploaded))
    expired = expired_on_disk(view, segments, total, now, expired, unheld);

  const Offset overdue = std::min({expired, std::exchange(expired_, expired), unheld});
  if (overdue <= start || *deleting_) return;
  if (overdue > uploaded && Clock::now() >= warn_at_) {
    warn_at_ = Clock::now() + std::chrono::minutes(10);
    broker_.log(LogLevel::warn, "tier_expired_before_upload",
                {{"folder", folder_}, {"begin", as_number(uploaded)}, {"end", as_number(overdue)}});
  }
  delete_below(partition, overdue);
}

void OverdueRetention::delete_below(Partition& partition, Offset offset) const {
  if (deleting_->exchange(true)) return;
  partition.handle(DeleteRecords{{}, as_number(offset)},
                   [deleting = deleting_](const OffsetResult&) { *deleting = false; });
}

}  // namespace varve::inline v0::stream
