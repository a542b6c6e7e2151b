#include "stream/tiering/undone_deletion.hpp"

#include <algorithm>

#include "stream/tiering/overdue_retention.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// A lower bound. Objects that end after `agreed` may be from a state that a restore has undone.
std::uint64_t bytes_from(Offset from, const tier::Archive& archive, Offset agreed, const Log& log) {
  std::uint64_t sum = 0;
  const auto count = [&](const auto& segment) {
    if (segment.offsets.begin < from) return;
    sum += segment.bytes;
    from = segment.offsets.end;
  };
  for (const tier::ArchivedSegment& object : archive.segments())
    if (object.offsets.end <= agreed) count(object);
  for (const SegmentInfo& segment : log.segments()) count(segment);
  return sum;
}

Timestamp age_counts_from(const BatchView& batch, const Retention& total) {
  if (!total.by_timestamp) return batch.append_time;
  const Timestamp newest =
      batch.encoded ? batch.encoded->max_timestamp
                    : std::ranges::max(batch.records, {}, &RecordView::timestamp).timestamp;
  return newest >= Timestamp() ? newest : batch.append_time;
}

// False if that cannot be read.
bool are_too_old(const Log& log, OffsetRange offsets, const Retention& total, Timestamp now) {
  if (total.age.count() == 0) return false;
  Offset next = total.by_timestamp ? offsets.begin : offsets.end - 1;
  for (const SegmentInfo& segment : log.segments()) {
    if (total.by_timestamp && segment.offsets.begin <= next && segment.newest >= Timestamp() &&
        is_too_old(*segment.newest, total, now))
      next = std::max(next, segment.offsets.end);
  }
  for (Reader reader = log.reader(next, {.visible = Visible::appended}); next < offsets.end;) {
    const auto batch = reader.next_batch(batch_codec_id);
    if (!batch.has_value() || !*batch || !is_too_old(age_counts_from(**batch, total), total, now))
      return false;
    next = (*batch)->offsets.end;
  }
  return true;
}

}  // namespace

bool have_expired(const Log& log, OffsetRange offsets, const tier::Archive& archive, Offset agreed,
                  const Retention& total, Timestamp now) {
  return (total.bytes != 0 && bytes_from(offsets.end, archive, agreed, log) >= total.bytes) ||
         are_too_old(log, offsets, total, now);
}

bool undoes_deletion(const HistoryMatch& match, const LocalHistory& local, const Retention& total,
                     Timestamp now) {
  if (!local.begins_before(match.archive)) return false;
  const OffsetRange gone{std::max(local.start, local.deleted), match.archive.offsets().begin};
  return gone.end > local.stable ||
         !have_expired(local.log, gone, match.archive, match.agreed, total, now);
}

}  // namespace varve::inline v0::stream
