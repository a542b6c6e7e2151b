#include "replica/replica_repair.hpp"

#include <optional>
#include <string>

#include "replica/repair_sync.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/replica/entry_frame.hpp"
#include "varve/detail/state/frame_repair.hpp"
#include "varve/detail/state/segment_times.hpp"

namespace varve::inline v0::detail {
namespace {

// Whether an entry of that epoch can have ended there, with that frame as the next one whose header
// is whole. Epochs never go down from one entry to the next.
bool fits(const SegmentState& end, std::uint32_t epoch, const std::optional<Frame>& next,
          const SegmentMeta& segment) {
  const bool next_is_entry = next && next->header.magic == frame_magic_sealed &&
                             (!next->header.is_control() || next->header.is_entry());
  if (next_is_entry && next->header.epoch < epoch) return false;
  if (next && next->header.sequence == end.next_sequence)
    return next->position == end.position && next->header.base_offset == end.next_offset;
  if (next) {  // those in between are damaged, too, and must have had room there
    const std::uint64_t between = next->header.sequence - end.next_sequence;
    return next->header.sequence > end.next_sequence &&
           next->header.base_offset >= end.next_offset &&
           next->position >= end.position + between * frame_header_bytes;
  }
  const bool last = end.next_sequence == segment.end_sequence;
  if (!last)  // the next is damaged, too
    return end.position.value < segment.end_position && end.next_offset <= segment.end_offset;
  if (end.next_offset != segment.end_offset) return false;
  // A sealed segment has one more frame, unless a crash took it.
  return end.position.value == segment.end_position ||
         (segment.sealed && end.position.value + end_frame_bytes == segment.end_position);
}

}  // namespace

// What the log's clock said before these entries, with which a segment begins whose first frame is
// damaged. The end of the segment before knows. Else: no more than the next frame that tells.
Result<std::int64_t> ReplicaRepair::time_before(std::span<const ReplicaEntry> entries,
                                                const FrameReader& frames, const SegmentState& at,
                                                const SegmentMeta& meta) const {
  const SegmentTable sealed = core_.current.list()->sealed;
  if (const std::size_t before = count_before(sealed, meta); before > 0)
    if (const auto time = last_append_ms(core_.segments, sealed.all(), nullptr, before - 1))
      return *time;
  for (const ReplicaEntry& entry : entries) {
    if (entry.records == 0) continue;
    VARVE_TRY_ASSIGN(const EntryFrame made, EntryFrame::of(entry, no_time));
    return made.time_ms;
  }
  VARVE_TRY_ASSIGN(const auto next,
                   frames.probe(at.position + frame_alignment, {meta.end_position}));
  return next ? next->header.append_time_ms : appender_.end().append_time_ms;
}

// Each entry is written as it was when it came, but for what its frame proved of the log's
// durability.
Result<void> ReplicaRepair::write_over(const ReplicaPoint& from,
                                       std::span<const ReplicaEntry> entries) const {
  VARVE_TRY_ASSIGN(const Segment held, reader_.find(from));
  const SegmentFrames frames = held.frames();
  VARVE_TRY_ASSIGN(const SegmentWalk walk, ReplicaReader::seek(held, frames, from));
  SegmentState at = walk.state();
  VARVE_TRY_ASSIGN(const auto writable,
                   SegmentFile::open(*core_.storage, held.meta().name(), OpenMode::write, core_.log,
                                     held.meta().id));
  for (; !entries.empty(); entries = entries.subspan(1)) {
    const ReplicaEntry& entry = entries.front();
    if (at.append_time_ms == no_time) {
      VARVE_TRY_ASSIGN(at.append_time_ms, time_before(entries, walk.frames(), at, held.meta()));
    }
    VARVE_TRY_ASSIGN(const EntryFrame made, EntryFrame::of(entry, at.append_time_ms));
    const FrameFields fields{at.next_offset, at.next_sequence, made.time_ms, entry.epoch.value,
                             made.flags};
    SegmentState after = at;
    after.position = at.position + frame_header_bytes + align_frame(entry.body.size());
    after.next_offset += entry.records;
    ++after.next_sequence;
    after.append_time_ms = made.time_ms;
    // What is left of the damaged one, and the log's clock, may show that it was another.
    VARVE_TRY_ASSIGN(const Frame damaged, walk.frames().read(at.position));
    const bool other_epoch = damaged.header_valid && damaged.header.epoch != entry.epoch.value;
    VARVE_TRY_ASSIGN(const auto next, walk.frames().probe(at.position + frame_alignment,
                                                          {held.meta().end_position}));
    const LogEnd end = appender_.end();
    const bool too_late =
        after.next_sequence == end.next_sequence && made.time_ms > end.append_time_ms;
    if (other_epoch || too_late || !fits(after, entry.epoch.value, next, held.meta()))
      return Error(Errc::invalid_argument, held.file()->name + ": at " +
                                               std::to_string(at.position.value) +
                                               ": the replacement differs from the entry that was "
                                               "stored there; resynchronize this replica");
    if (at.position == after_begin)
      VARVE_TRY(repair_begin(core_.current, *writable->file, held, walk.frames(), fields));
    VARVE_TRY(write_frame(*writable->file, at.position, fields, entry.body, made.body,
                          entry.records, held.file()->header.salt));
    if (held.meta().sealed && after.next_sequence == held.meta().end_sequence &&
        after.position.value < held.meta().end_position)
      VARVE_TRY(repair_end(
          *writable->file, after.position, walk.frames(),
          {after.next_offset, after.next_sequence, made.time_ms, entry.epoch.value, flag_control}));
    at = after;
  }
  return sync_repair(core_, *writable->file);
}

}  // namespace varve::inline v0::detail
