#include "stream/tiering/undone_deletion.hpp"

#include <algorithm>

#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

// Whether a leader with these settings may have expired the records below `end`, so that the
// partition had about `left` bytes.
bool retention_explains(const Log& log, Offset end, std::uint64_t left, const Retention& total,
                        Timestamp now) {
  // Replicas seal at different offsets, so their sums differ.
  if (total.bytes != 0 && left >= total.bytes / 2) return true;
  if (total.age.count() == 0) return false;
  Reader reader = log.reader(end - 1, {.visible = Visible::appended});
  const auto last = reader.next_batch(batch_codec_id);
  if (!last.has_value() || !*last) return true;
  const BatchView& batch = **last;
  Timestamp time = batch.append_time;
  if (total.by_timestamp)
    time =
        std::min(time, batch.encoded ? batch.encoded->max_timestamp : batch.records[0].timestamp);
  return time + total.age <= now;
}

}  // namespace

bool undoes_deletion(const tier::Archive& archive, const LocalHistory& local,
                     const Retention& total, Timestamp now) {
  if (!local.begins_before(archive)) return false;
  const OffsetRange held = archive.offsets();
  std::uint64_t left = archive.bytes();
  for (const SegmentInfo& segment : local.log.segments())
    if (segment.offsets.end > held.end) left += segment.bytes;
  return held.begin > local.stable || !retention_explains(local.log, held.begin, left, total, now);
}

OffsetRange unarchived_part(const tier::Archive& archive, const Log& log, OffsetRange offsets,
                            const Retention& total, std::uint64_t segment_bytes, Timestamp now) {
  const Offset deleted = std::min(archive.offsets().begin, offsets.end);
  // The leader's active segment counts too, and may reach the limit alone.
  const std::uint64_t left = archive.bytes() + segment_bytes / 2;
  if (offsets.begin < deleted && retention_explains(log, deleted, left, total, now))
    offsets.begin = deleted;

  std::vector<tier::ArchivedSegment> objects = archive.segments();
  if (!objects.empty())  // the start marker may be within the first
    objects[0].offsets.begin = std::max(objects[0].offsets.begin, archive.offsets().begin);
  for (const tier::ArchivedSegment& object : objects)
    if (object.offsets.begin <= offsets.begin)
      offsets.begin = std::max(offsets.begin, object.offsets.end);
  for (std::size_t i = objects.size(); i-- > 0;)
    if (objects[i].offsets.end >= offsets.end)
      offsets.end = std::min(offsets.end, objects[i].offsets.begin);
  return offsets.begin < offsets.end ? offsets : OffsetRange();
}

}  // namespace varve::inline v0::stream
