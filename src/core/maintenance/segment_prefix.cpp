#include "maintenance/segment_prefix.hpp"

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/frame_merger.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_output.hpp"
#include "varve/detail/segment/segment_tail.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::inline v0::detail {
namespace {

// Whether the frame has records below `begin_offset`, and can be written again without them. A batch
// from Log::submit cannot, because it may carry more than its records.
bool can_cut(const Options& options, const Frame& stored, std::uint64_t begin_offset) {
  if (stored.count == 0 || stored.header.base_offset >= begin_offset) return false;
  std::vector<std::byte> decrypted, unpacked;
  const auto frame = decrypt_frame(stored, {}, options.codecs, options.cipher.get(), decrypted);
  if (!frame) return false;
  const auto prefix = frame->header.is_compressed()
                          ? parse_compressed_prefix(frame->body, frame->count)
                          : std::nullopt;
  const Codec* const codec =
      prefix && prefix->codec ? find_codec(options.codecs, *prefix->codec) : nullptr;
  if (codec != nullptr && !codec->can_compress()) return false;
  const auto native = native_body(*frame, {}, options.codecs, unpacked);
  const auto records = native ? FrameRecords::parse(*frame, *native) : std::nullopt;
  return records && records->offset_of(0) < begin_offset;
}

// Copies the records of a segment that lie in a range of offsets.
class RangeCopier {
 public:
  RangeCopier(const Options& options, const SegmentFile& from, SegmentOutput& to,
              std::uint64_t end_offset, std::uint64_t begin_offset = 0)
      : options_(options),
        from_(from),
        to_(to),
        end_offset_(end_offset),
        begin_offset_(begin_offset) {}

  // Copies the frames after `shortened`, or all if that is null. Returns the next sequence number.
  Result<std::uint64_t> copy(const SegmentMeta& segment, const SegmentMeta* shortened,
                             std::int64_t append_time_ms) {
    MappedSource source = from_.source({segment.end_position});
    SegmentWalk walk(FrameReader(source, from_.header.salt),
                     shortened == nullptr ? segment.start()
                                          : SegmentState{{shortened->end_position},
                                                         shortened->end_offset,
                                                         shortened->end_sequence});
    if (shortened != nullptr)
      begin_ = {shortened->next_position(), shortened->named_id(), shortened->named_end()};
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

  // Copies all frames from the one at which `walk` stands.
  Result<void> copy_rest(SegmentWalk walk, const SegmentMeta& segment) {
    begin_ = {segment.base_position, 0, 0};
    const Position end{segment.end_position};
    while (walk.state().position < end) {
      VARVE_TRY_ASSIGN(const Frame frame, walk.read());
      if (!frame.good()) return damaged(frame);
      walk.accept(frame);
      VARVE_TRY(copy_frame(frame, walk.state()));
    }
    if (!from_.mapping->faulted()) return {};
    return Error(std::make_error_code(std::errc::io_error), from_.name + ": cannot be read");
  }

  // That of the frame that has lost its first records, if any.
  std::optional<std::uint64_t> cut_sequence() const noexcept { return cut_sequence_; }

 private:
  Error damaged(const Frame& frame) const {
    return damage_error(from_.name, "the frame at position " +
                                        std::to_string(frame.position.value) +
                                        " is damaged; truncate at or below it, or run salvage");
  }

  // Every segment has this control frame before its first other one, whose header is `first`.
  Result<void> begin_segment(const FrameHeader& first) {
    const std::optional<BeginBody> begin = std::exchange(begin_, std::nullopt);
    if (!begin) return {};
    return to_.append(FrameFields::like(first, flag_control), encode(*begin), 0, sync_lag_unknown,
                      no_time);
  }

  // `after` is the state of the walk after the frame. Returns the next sequence number.
  Result<std::uint64_t> copy_frame(const Frame& frame, const SegmentState& after) {
    const FrameHeader& header = frame.header;
    const FrameFields fields = FrameFields::like(header, header.flags);
    if (after.next_offset <= end_offset_ && frame.state == FrameState::sealed &&
        !can_cut(options_, frame, begin_offset_)) {
      const std::uint32_t span = header.is_compacted() ? header.sync_lag : sync_lag_unknown;
      VARVE_TRY(begin_segment(header));
      VARVE_TRY(to_.append(fields, frame.body, frame.count, span, after.newest_ms));
      return after.next_sequence;
    }
    if (!header.is_control()) return copy_records(frame);
    // The only control frame that covers offsets is the gap that salvage writes.
    VARVE_TRY(begin_segment(header));
    VARVE_TRY(to_.append(fields, encode(GapBody{end_offset_, after.next_sequence}), 0,
                         sync_lag_unknown, no_time));
    return after.next_sequence;
  }

  // Re-encodes a frame that crosses an end of the range or that a crash left open.
  Result<std::uint64_t> copy_records(const Frame& stored) {
    std::vector<std::byte> decrypted, unpacked;
    VARVE_TRY_ASSIGN(const Frame frame, decrypt_frame(stored, from_.name, options_.codecs,
                                                      options_.cipher.get(), decrypted));
    VARVE_TRY_ASSIGN(const NativeBody native,
                     native_body(frame, from_.name, options_.codecs, unpacked));
    const auto records = FrameRecords::parse(frame, native);
    if (!records) return damaged(frame);
    const std::uint64_t base = std::max(frame.header.base_offset, begin_offset_);
    const auto span = static_cast<std::uint32_t>(std::min(frame.end_offset(), end_offset_) - base);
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
      if (records->offset_of(i) < begin_offset_) continue;
      judged.kept.push_back({records->offset_of(i), before.first(before.size() - left.size())});
      judged.bytes += judged.kept.back().bytes.size();
      judged.newest_ms =
          std::max<std::int64_t>(judged.newest_ms, record.timestamp.time_since_epoch().count());
      if (record.key && !record.value) ++judged.tombstones;
    }
    Frame shortened = stored;
    if (base != frame.header.base_offset) {
      shortened.header.base_offset = base;
      shortened.header.sequence += records->sequences() - judged.sequences;
      cut_sequence_ = shortened.header.sequence;
    }
    (frame.header.is_compacted() ? shortened.header.sync_lag : shortened.count) = span;
    VARVE_TRY(begin_segment(shortened.header));
    FrameMerger merger(to_, options_.codecs, options_.compression, options_.cipher.get());
    VARVE_TRY(merger.add(shortened, frame, judged));
    VARVE_TRY(merger.flush());
    return shortened.header.sequence + judged.sequences;
  }

  const Options& options_;
  const SegmentFile& from_;
  SegmentOutput& to_;
  const std::uint64_t end_offset_;
  const std::uint64_t begin_offset_;
  std::optional<std::uint64_t> cut_sequence_;
  std::optional<BeginBody> begin_;  // until it is written; none if the original's is copied
};

// Ends the segment before the frame with the last record below `end_offset`. The copy of that frame
// names this end, so that salvage finds it without a manifest. Nullopt: all is to be copied, which
// also reports damage.
std::optional<Rewritten> shorten(const Segment& segment, std::uint64_t end_offset,
                                 std::uint64_t bytes_min, const Options& options) {
  const auto entry = segment.find(Offset{end_offset - 1});
  if (!entry || entry->position < bytes_min || entry->position % frame_alignment != 0)
    return std::nullopt;
  const SegmentFrames frames = segment.frames();
  const auto first = frames.read({entry->position});
  if (!first || !first->good() || first->header.base_offset != entry->offset) return std::nullopt;
  SegmentState end{first->position, entry->offset, first->header.sequence, no_time,
                   entry->newest_ms};
  for (SegmentWalk walk(frames.reader(), end); end.next_offset < end_offset; end = walk.state()) {
    const auto frame = walk.read();
    if (!frame || frame->state != FrameState::sealed) break;
    walk.accept(*frame);
    if (walk.state().next_offset >= end_offset) break;
  }
  if (end.next_offset == segment.meta().base_offset) return std::nullopt;

  Rewritten made{segment.meta(), {}, std::make_unique<GrowingIndex>(options.index_interval_bytes)};
  SegmentMeta& meta = made.meta;
  meta.end_at(end);
  if (meta.is_compacted()) meta.replaced = Replaced{meta.end_position, meta.id, meta.end_position};
  const Index& index = segment.index();
  for (std::size_t i = 0; i < index.size() && index(i).position < meta.end_position; ++i)
    made.index->add(index(i));
  return made;
}

// Ends the segment with the frame that reaches `end_offset`. Verifies the frames after `known`, or all
// if that is null.
std::optional<Rewritten> keep_whole_frames(const Segment& segment, const Rewritten* known,
                                           std::uint64_t end_offset, const Options& options) {
  if (segment.meta().is_compacted()) return std::nullopt;  // it may be named `<base>.compact`
  Rewritten made{segment.meta(), {}, std::make_unique<GrowingIndex>(options.index_interval_bytes)};
  SegmentState end = made.meta.start();
  if (known != nullptr) {
    const SegmentMeta& meta = known->meta;
    end = {{meta.end_position}, meta.end_offset, meta.end_sequence, no_time, meta.newest_ms};
    for (std::size_t i = 0; i < known->index->size(); ++i) made.index->add((*known->index)(i));
  }
  const SegmentFrames frames = segment.frames();
  for (SegmentWalk walk(frames.reader(), end); end.next_offset < end_offset; end = walk.state()) {
    const auto frame = walk.read();
    if (!frame || frame->state != FrameState::sealed) return std::nullopt;
    if (!frame->header.is_control())
      made.index->add({end.next_offset, end.position.value, end.newest_ms});
    walk.accept(*frame);
  }
  made.meta.end_at(end);
  return made;
}

Result<Rewritten> copy_prefix(LogCore& core, const Segment& from, const SegmentMeta* shortened,
                              std::uint64_t end_offset, std::int64_t append_time_ms) {
  const SegmentMeta& segment = from.meta();
  const SegmentHeader header = compacted_header(
      core.log, core.options, now_ms(core.options.environment.get(), Precision::exact));

  Rewritten made;
  SegmentMeta& meta = made.meta = segment;
  if (shortened == nullptr) {
    made.replaced = {segment};
  } else {
    meta.base_offset = shortened->end_offset;
    meta.base_sequence = shortened->end_sequence;
    meta.base_position = shortened->next_position();
  }
  made.index = std::make_unique<GrowingIndex>(core.options.index_interval_bytes);
  VARVE_TRY_ASSIGN(const auto file,
                   core.storage->open(compact_name({meta.base_offset}), OpenMode::create));
  SegmentOutput output(*file, header, made.index.get());
  VARVE_TRY_ASSIGN(meta.end_sequence, RangeCopier(core.options, *from.file(), output, end_offset)
                                          .copy(segment, shortened, append_time_ms));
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

// The first frame that reaches beyond `start`, or has no record and stands at it. Damage before it
// does not matter.
Result<Frame> first_kept(const Segment& segment, const FrameReader& frames, std::uint64_t start) {
  const auto entry = segment.find(Offset{start - 1});
  const Position first = std::max(Position{segment_header_bytes}, segment.file()->hole.end);
  for (Position at = entry ? Position{entry->position} : first;;) {
    VARVE_TRY_ASSIGN(const auto frame, frames.probe(at, segment.end()));
    if (!frame || frame->header.base_offset > start)
      return advised(damage_error(segment.meta().name(), "the first record is damaged"),
                     "; truncate the prefix beyond it, or run `varve salvage`");
    const auto gap = frame->good() ? parse_gap(*frame) : std::nullopt;
    if (frame->header.base_offset == start ||
        (gap ? gap->next_offset : frame->end_offset()) > start)
      return *frame;
    at = frame->good() ? frame->end() : frame->position + frame_alignment;
  }
}

// Returns once the disk has it. It overwrites trimmed frames only.
Result<void> store_hole_gap(const SegmentFile& segment, const TrimmedHead& head) {
  std::array<std::byte, hole_body_bytes> body{};
  std::ranges::copy(encode(head.next), body.begin());
  store_le(body.data() + gap_body_bytes, head.end.value);
  std::vector<std::byte> gap;
  put_frame(gap, FrameFields::like(head.begin, flag_control), body, BodySum(body), 0,
            sync_lag_unknown, segment.header.salt, hole_gap_at);
  std::vector<std::byte> page(whole_pages(1));
  VARVE_TRY(segment.file->read_at({segment_header_bytes}, page));
  std::ranges::copy(gap, page.begin() + begin_frame_bytes);
  return store_checked(*segment.file, {segment_header_bytes}, page);
}

}  // namespace

Result<SegmentPrefix> keep_segment_prefix(LogCore& core, const SegmentMeta& segment,
                                          const std::optional<Index>& index,
                                          std::uint64_t end_offset, std::int64_t append_time_ms,
                                          Copying copying) {
  const std::uint32_t interval = core.options.index_interval_bytes;
  const std::uint64_t bytes_min =
      copying == Copying::short_prefix ? core.space.policy.in_place_bytes_min : 0;
  const bool may_shorten = segment.end_position > bytes_min;
  VARVE_TRY_ASSIGN(Segment from,
                   may_shorten && !index
                       ? Segment::open(*core.storage, segment, core.log, interval)
                       : Segment::open_without_index(*core.storage, segment, core.log));
  if (index) from = Segment(segment, from.file(), *index);

  SegmentPrefix prefix;
  if (may_shorten) prefix.shortened = shorten(from, end_offset, bytes_min, core.options);
  const Rewritten* const known = prefix.shortened ? &*prefix.shortened : nullptr;
  // A large file that keeps little is dropped instead, so that it is freed in steps. And without a
  // manifest, salvage would replay a journal's removed frames into a file with the same id.
  const bool is_journaled = core.current.facts()->journal.lease != 0;
  if (copying == Copying::nothing) {
    auto whole =
        is_journaled ? std::nullopt : keep_whole_frames(from, known, end_offset, core.options);
    if (whole && whole->meta.end_offset == segment.end_offset) whole.reset();
    return SegmentPrefix{.shortened = std::move(whole)};
  }
  // The next segment must name the new end, and is begun only after the commit.
  constexpr std::uint64_t next_bytes = 64U << 10U;
  const bool has_room = core.storage->available_bytes().value_or(next_bytes) >= next_bytes;
  if (auto exact = !is_journaled && has_room && (known != nullptr || !may_shorten)
                       ? keep_whole_frames(from, known, end_offset, core.options)
                       : std::nullopt;
      exact && exact->meta.end_offset == end_offset) {
    prefix = {.shortened = std::move(exact), .has_new_file = !may_shorten};
    const auto name = prefix.scratch_name();
    if (!name) return prefix;
    const auto copied = copy_without_tail(*core.storage, prefix.shortened->meta, core.log, *name);
    if (copied) return prefix;
    (void)core.storage->remove(*name);
    return copied.error();
  }
  const SegmentMeta* const shortened = known != nullptr ? &known->meta : nullptr;
  const std::uint64_t base_offset = shortened ? shortened->end_offset : segment.base_offset;
  auto copy = copy_prefix(core, from, shortened, end_offset, append_time_ms);
  if (!copy) (void)core.storage->remove(compact_name({base_offset}));
  VARVE_TRY_ASSIGN(prefix.copy, std::move(copy));
  return prefix;
}

Result<std::optional<Rewritten>> copy_without_head(StorageBackend& storage, LogId log,
                                                   const Options& options,
                                                   const SegmentMeta& segment, std::uint64_t start,
                                                   StorageBackend& to, LogId to_log,
                                                   bool is_replica) {
  VARVE_TRY_ASSIGN(const Segment from,
                   Segment::open(storage, segment, log, options.index_interval_bytes));
  const SegmentFrames frames = from.frames();
  VARVE_TRY_ASSIGN(const Frame first, first_kept(from, frames.reader(), start));
  const std::uint64_t base =
      !is_replica && can_cut(options, first, start) ? start : first.header.base_offset;
  if (base == segment.base_offset) return std::optional<Rewritten>();

  const SegmentHeader header = compacted_header(to_log, options, from.file()->header.created_ms);
  Rewritten made{segment, {segment}, std::make_unique<GrowingIndex>(options.index_interval_bytes)};
  SegmentMeta& meta = made.meta;
  meta.id = header.id;
  meta.base_offset = base;
  meta.replaced = Replaced{segment.next_position() - segment.base_position, segment.named_id(),
                           segment.named_end()};
  const std::string name = compact_name({meta.base_offset});
  VARVE_TRY_ASSIGN(const auto file, to.open(name, OpenMode::create));
  SegmentOutput output(*file, header, made.index.get());
  const SegmentWalk walk(frames.reader(),
                         {first.position, first.header.base_offset, first.header.sequence});
  RangeCopier copier(options, *from.file(), output, segment.end_offset, base);
  auto copied = file->allocate(from.end() - first.position);  // a full disk says so before it fills
  if (copied) copied = copier.copy_rest(walk, segment);
  if (copied) copied = file->resize(output.position().value);
  if (copied) copied = output.finish();
  if (!copied) {
    (void)to.remove(name);
    return copied.error();
  }
  meta.base_sequence = copier.cut_sequence().value_or(first.header.sequence);
  meta.end_position = static_cast<std::uint32_t>(output.position().value);
  meta.newest_ms = output.newest_ms();
  return std::optional(std::move(made));
}

Result<TrimmedHead> find_trimmed_head(const Segment& segment, std::uint64_t start) {
  const SegmentFrames frames = segment.frames();
  VARVE_TRY_ASSIGN(const Frame begin, frames.read({segment_header_bytes}));
  if (!begin.good() || !parse_begin(begin))
    return damage_error(segment.meta().name(), "the first frame is damaged");
  VARVE_TRY_ASSIGN(const Frame kept, first_kept(segment, frames.reader(), start));
  return TrimmedHead{begin.header, {kept.header.base_offset, kept.header.sequence}, kept.position};
}

Result<bool> punch_head(StorageBackend& storage, LogId log, const SegmentMeta& segment,
                        const TrimmedHead& head) {
  // Readers map these bytes and the word before the next frame, and on tmpfs a hole takes space when
  // it is mapped.
  constexpr Position keeps_until{20U << 10U};
  constexpr std::uint64_t page_bytes = 4096;
  const Position keeps_from{(head.end.value - frame_alignment) / page_bytes * page_bytes};
  if (keeps_from <= keeps_until) return false;
  const auto open = [&] {
    return SegmentFile::open(storage, segment.name(), OpenMode::write, log, segment.id);
  };
  VARVE_TRY_ASSIGN(auto opened, open());
  if (!is_exclusive(*opened->file)) return false;
  VARVE_TRY(store_hole_gap(*opened, head));

  // Whoever opens the file after this check finds the gap. The object has a second descriptor from
  // its direct write, which would count as another user.
  opened.reset();
  VARVE_TRY_ASSIGN(opened, open());
  StorageFile& file = *opened->file;
  if (!is_exclusive(file)) return false;
  VARVE_TRY(file.erase(keeps_until, keeps_from));
  VARVE_TRY(file.write_zeros(hole_begin, keeps_until));
  VARVE_TRY(file.write_zeros(keeps_from, head.end));
  VARVE_TRY(file.sync());
  return true;
}

Result<void> finish_shortened(LogCore& core, const SegmentPrefix& prefix) {
  const SegmentMeta& meta = prefix.shortened->meta;
  (void)store_index(*core.storage, *prefix.shortened->index, {meta.base_offset},
                    {core.log, meta.id, meta.end_position});  // optional
  if (prefix.has_new_file) {
    VARVE_TRY(core.storage->rename(compact_name({meta.base_offset}), meta.name()));
    core.segments.forget({meta});
    core.space.note_tail_erased(meta.id);
    return {};
  }
  VARVE_TRY_ASSIGN(const FileStatus file, core.storage->stat(meta.name()));
  core.space.add_tail(meta, file.size, /*is_new=*/true);
  return {};
}

}  // namespace varve::inline v0::detail
