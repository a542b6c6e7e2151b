#include "maintenance/segment_prefix.hpp"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/frame_merger.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_output.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

class PrefixCopier {
 public:
  PrefixCopier(const Options& options, const SegmentFile& from, SegmentOutput& to,
               std::uint64_t end_offset)
      : options_(options), from_(from), to_(to), end_offset_(end_offset) {}

  // Returns the sequence number that follows the copied frames.
  Result<std::uint64_t> copy(const SegmentMeta& segment, std::int64_t append_time_ms) {
    MappedSource source = from_.source({segment.end_position});
    SegmentWalk walk(FrameReader(source, from_.header.salt), segment.start());
    FrameFields end{end_offset_, 0, append_time_ms, 0, flag_control};
    while (walk.state().next_offset < end_offset_) {
      VARVE_TRY_ASSIGN(const Frame frame, walk.read());
      if (!frame.good() || (frame.state == FrameState::open && frame.count == 0))
        return damaged(frame);
      walk.accept(frame);
      VARVE_TRY_ASSIGN(end.sequence, copy_frame(frame, walk.state()));
      end.epoch = frame.header.epoch;
      end.append_time_ms = std::max(end.append_time_ms, frame.header.append_time_ms);
    }
    if (from_.mapping->faulted())
      return Error(std::make_error_code(std::errc::io_error), from_.name + ": cannot be read");
    VARVE_TRY(to_.append(end, encode_end(), 0, sync_lag_unknown, no_time));
    return end.sequence;
  }

 private:
  Error damaged(const Frame& frame) const {
    return damage_error(from_.name, "the frame at position " +
                                        std::to_string(frame.position.value) +
                                        " is damaged; truncate at or below it, or run salvage");
  }

  // `after` is the state of the walk after the frame. Returns the next sequence number.
  Result<std::uint64_t> copy_frame(const Frame& frame, const SegmentState& after) {
    const FrameHeader& header = frame.header;
    const FrameFields fields = FrameFields::like(header, header.flags);
    if (after.next_offset <= end_offset_ && frame.state == FrameState::sealed) {
      const std::uint32_t span = header.is_compacted() ? header.sync_lag : sync_lag_unknown;
      VARVE_TRY(to_.append(fields, frame.body, frame.count, span, after.newest_ms));
      return after.next_sequence;
    }
    if (!header.is_control()) return copy_records(frame);
    // The only control frame that covers offsets is the gap that salvage writes.
    VARVE_TRY(to_.append(fields, encode(GapBody{end_offset_, after.next_sequence}), 0,
                         sync_lag_unknown, no_time));
    return after.next_sequence;
  }

  // Re-encodes a frame that crosses the new end or that a crash left open.
  Result<std::uint64_t> copy_records(const Frame& stored) {
    std::vector<std::byte> decrypted, unpacked;
    VARVE_TRY_ASSIGN(const Frame frame, decrypt_frame(stored, from_.name, options_.codecs,
                                                      options_.cipher.get(), decrypted));
    VARVE_TRY_ASSIGN(const NativeBody native,
                     native_body(frame, from_.name, options_.codecs, unpacked));
    const auto records = FrameRecords::parse(frame, native);
    if (!records) return damaged(frame);
    const auto span = static_cast<std::uint32_t>(std::min(frame.end_offset(), end_offset_) -
                                                 frame.header.base_offset);
    JudgedFrame judged;
    judged.changed = true;
    judged.sequences = std::min<std::uint64_t>(records->sequences(), span);
    judged.base_time_ms = records->base_time_ms();
    judged.horizon_ms = records->horizon_ms();
    Bytes left = records->records();
    RecordView record;
    for (std::uint32_t i = 0; i < frame.count && records->offset_of(i) < end_offset_; ++i) {
      const Bytes before = left;
      if (!decode_record(left, judged.base_time_ms, record)) return damaged(frame);
      judged.kept.push_back({records->offset_of(i), before.first(before.size() - left.size())});
      judged.bytes += judged.kept.back().bytes.size();
      judged.newest_ms =
          std::max<std::int64_t>(judged.newest_ms, record.timestamp.time_since_epoch().count());
      if (record.key && !record.value) ++judged.tombstones;
    }
    Frame shortened = stored;
    (frame.header.is_compacted() ? shortened.header.sync_lag : shortened.count) = span;
    FrameMerger merger(to_, options_.codecs, options_.compression, options_.cipher.get());
    VARVE_TRY(merger.add(shortened, frame, judged));
    VARVE_TRY(merger.flush());
    return frame.header.sequence + judged.sequences;
  }

  const Options& options_;
  const SegmentFile& from_;
  SegmentOutput& to_;
  const std::uint64_t end_offset_;
};

}  // namespace

Result<Rewritten> copy_segment_prefix(LogCore& core, const SegmentMeta& segment,
                                      std::uint64_t end_offset, std::int64_t append_time_ms) {
  VARVE_TRY_ASSIGN(const auto from, map_listed(*core.storage, segment, core.log));
  const SegmentHeader header =
      compacted_header(core, now_ms(core.options.environment.get(), Precision::exact));

  Rewritten made;
  made.replaced = {segment};
  made.index = std::make_unique<GrowingIndex>(core.options.index_interval_bytes);
  VARVE_TRY_ASSIGN(const auto file,
                   core.storage->open(compact_name({segment.base_offset}), OpenMode::create));
  SegmentOutput output(*file, header, made.index.get());
  SegmentMeta& meta = made.meta = segment;
  VARVE_TRY_ASSIGN(
      meta.end_sequence,
      PrefixCopier(core.options, *from, output, end_offset).copy(segment, append_time_ms));
  VARVE_TRY(output.finish());
  meta.id = header.id;
  meta.end_offset = end_offset;
  meta.newest_ms = output.newest_ms();
  meta.end_position = static_cast<std::uint32_t>(output.position().value);
  // The next segment names the copy as its predecessor, so it can never be taken for a successor
  // of the original.
  meta.replaced = Replaced{meta.end_position, meta.id, meta.end_position};
  return made;
}

}  // namespace varve::inline v0::detail
