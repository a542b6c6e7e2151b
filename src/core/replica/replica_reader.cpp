#include "replica/replica_reader.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>

#include "replica/repair_sync.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/state/frame_repair.hpp"

namespace varve::inline v0::detail {
namespace {

// A frame's sequence number is the index of its entry less one: the entry after index i has the
// number i.

Result<Frame> next_frame(SegmentWalk& walk, const std::string& file) {
  VARVE_TRY_ASSIGN(const Frame frame, walk.read());
  const bool is_entry =
      frame.state == FrameState::sealed || frame.count > 0;  // else its place only
  if (frame.good() && is_entry) return frame;
  return damage_error(file, "at " + std::to_string(frame.position.value) + ": " +
                                (frame.what[0] != 0 ? frame.what : "an entry is missing"));
}

// The next frame. Null: it is damaged, and the walk now stands before the next whole one; one
// after that number will not do, for then it is not known where the entry of that number begins.
// But for the first one, which stands after the segment's begin.
Result<std::optional<Frame>> next_whole(SegmentWalk& walk, const SegmentMeta& meta,
                                        const std::string& file, std::uint64_t sequence) {
  const auto frame = next_frame(walk, file);
  if (frame) return std::optional(*frame);
  if (frame.error() != Errc::corrupt) return frame.error();
  if (walk.state().position == Position{segment_header_bytes}) {
    SegmentState state = walk.state();
    state.position = after_begin;
    walk = SegmentWalk(walk.frames(), state);
    return std::optional<Frame>();
  }
  VARVE_TRY_ASSIGN(const auto next, walk.frames().probe(walk.state().position + frame_alignment,
                                                        {meta.end_position}));
  if (!next || next->header.sequence > sequence) return frame.error();
  walk.resume_at(*next);
  return std::optional<Frame>();
}

Timestamp time_of(std::int64_t time_ms) { return Timestamp(std::chrono::milliseconds(time_ms)); }

ReplicaPoint point_of(const SegmentMeta& meta) { return {meta.base_sequence, {meta.base_offset}}; }

Error entry_is_gone(const ReplicaPoint& from) {
  return {Errc::offset_out_of_range,
          "entry " + std::to_string(from.index + 1) +
              " was deleted or compacted on this replica; read from ReplicaLog::start()"};
}

}  // namespace

ReplicaPoint ReplicaReader::stored_start() const {
  const SegmentMeta active = appender_.active_meta();  // first: by now it may be sealed
  const auto list = core_.current.list();
  if (list->sealed.empty() && active.id == 0) return end();
  return point_of(list->sealed.empty() ? active : list->sealed.front());
}

ReplicaPoint ReplicaReader::prefix_end() const {
  const auto facts = core_.current.facts();
  return {facts->prefix_sequence, {facts->prefix_offset}};
}

bool ReplicaReader::is_compacted() const {
  const ReplicaPoint stored = stored_start();
  return prefix_end().index > stored.index;
}

Result<ReplicaPoint> ReplicaReader::start() const {
  ReplicaPoint start = stored_start();
  if (const ReplicaPoint prefix = prefix_end(); prefix.index > start.index) start = prefix;
  if (const ReplicaPoint last = end(); last == start) return last;
  // The segment's first frame has the time. Where that is damaged, or gone just now, there is none.
  if (const auto held = find(start)) {
    const auto begin = held->frames().read({segment_header_bytes});
    if (begin && begin->good()) start.time = time_of(begin->header.append_time_ms);
  }
  return start;
}

ReplicaPoint ReplicaReader::end() const {
  const LogEnd end = appender_.end();
  return {end.next_sequence, {end.next_offset}, time_of(end.append_time_ms)};
}

Result<Segment> ReplicaReader::find(const ReplicaPoint& from) const {
  for (;;) {
    const SegmentMeta active = appender_.active_meta();
    const auto list = core_.current.list();
    if (active.id != 0 && from.index >= active.base_sequence) {
      if (list->active && list->active->segment.meta().id == active.id)
        return Segment(active, list->active->segment.file(), list->active->segment.index());
      std::this_thread::yield();  // it rolled just now, or the log is about to end elsewhere
      continue;
    }
    const std::size_t begun = list->sealed.count_before(
        [&](const SegmentMeta& one) { return one.base_sequence <= from.index; });
    if (begun == 0 || from.index < prefix_end().index) return entry_is_gone(from);
    auto opened = core_.segments.open(list->sealed[begun - 1]);
    // A segment that was replaced in the meantime is not damaged.
    if (opened || core_.current.list() == list) return opened;
  }
}

// The segment's start will do if its index does not lead to an intact frame.
Result<ReplicaPoint> ReplicaReader::point_before(Offset offset) const {
  const SegmentMeta active = appender_.active_meta();
  const auto list = core_.current.list();
  const std::size_t begun = list->sealed.count_before(
      [&](const SegmentMeta& one) { return one.base_offset <= offset.value; });
  const bool is_active = active.id != 0 && active.base_offset <= offset.value;
  if (!is_active && begun == 0) return start();
  const ReplicaPoint base = point_of(is_active ? active : list->sealed[begun - 1]);
  const auto held = find(base);
  if (!held || offset <= base.offset) return base;
  const auto near = held->find(Offset{offset.value - 1});
  if (!near || near->position >= held->meta().end_position) return base;
  const auto frame = held->frames().read({near->position});
  if (!frame || !frame->good()) return base;
  return ReplicaPoint{frame->header.sequence, {frame->header.base_offset}};
}

// Stands before the entry after that index. Damage on the way there does not matter, but right
// before the entry: then it is not known where that begins.
Result<SegmentWalk> ReplicaReader::seek(const Segment& held, const SegmentFrames& frames,
                                        const ReplicaPoint& from) {
  const std::uint64_t index = from.index;
  SegmentWalk walk = frames.walk();
  if (const auto near = held.find(from.offset); near && near->position < held.meta().end_position) {
    VARVE_TRY_ASSIGN(const Frame frame, frames.read({near->position}));
    if (frame.good() && frame.header.sequence <= index) walk.resume_at(frame);
  }
  while (walk.state().next_sequence < index || walk.state().position < after_begin) {
    VARVE_TRY_ASSIGN(const auto frame, next_whole(walk, held.meta(), held.file()->name, index));
    if (frame) walk.accept(*frame);
  }
  return walk;
}

// Damage to a segment's begin is repaired as soon as the entry after it is read, which needs no
// other replica. Where it cannot be, it is damage like any other.
Result<void> ReplicaReader::look_at_begin(const Segment& held, SegmentWalk walk) const {
  VARVE_TRY_ASSIGN(const Frame begin, walk.frames().read({segment_header_bytes}));
  if (begin.good()) return {};
  VARVE_TRY_ASSIGN(const Frame first, next_frame(walk, held.file()->name));
  VARVE_TRY_ASSIGN(const auto writable,
                   SegmentFile::open(*core_.storage, held.meta().name(), OpenMode::write, core_.log,
                                     held.meta().id));
  VARVE_TRY(repair_begin(core_.current, *writable->file, held, walk.frames(),
                         FrameFields::like(first.header, 0)));
  return sync_repair(core_, *writable->file);
}

Result<ReplicaEntries> ReplicaReader::read(const ReplicaPoint& from, std::size_t bytes_max) const {
  ReplicaEntries read;
  read.end = from;
  if (from.index >= end().index) return read;
  VARVE_TRY_ASSIGN(const Segment held, find(from));
  const SegmentFrames frames = held.frames();
  VARVE_TRY_ASSIGN(SegmentWalk walk, seek(held, frames, from));
  if (walk.state().position == after_begin) VARVE_TRY(look_at_begin(held, walk));
  for (std::size_t bytes = 0;
       bytes < bytes_max && walk.state().next_sequence < held.meta().end_sequence;) {
    VARVE_TRY_ASSIGN(const Frame frame, next_frame(walk, held.file()->name));
    walk.accept(frame);
    if (frame.header.is_control() && !frame.header.is_entry()) continue;
    // restart() clears the prefix before it replaces the list of segments.
    if (frame.header.is_compacted()) return entry_is_gone(from);
    read.entries.push_back(
        {{frame.header.epoch}, frame.count, frame.header.body_check, frame.body});
    read.end = {
        frame.header.sequence + 1, {frame.end_offset()}, time_of(frame.header.append_time_ms)};
    bytes += frame.body.size() + frame_header_bytes;
  }
  const bool ends = held.meta().sealed && walk.state().next_sequence == held.meta().end_sequence;
  read.pinned = ends ? leave(held) : held.file();
  return read;
}

Result<std::optional<Offset>> ReplicaReader::verify_compacted(Offset from,
                                                              std::size_t bytes_max) const {
  const auto list = core_.current.list();
  from = std::max(from, Offset{core_.marks.start.load(std::memory_order_acquire)});
  const std::optional<SegmentMeta> meta = list->find(from.value);
  if (!meta || from >= prefix_end().offset) return std::optional<Offset>();
  auto next = verify_segment(*meta, from, bytes_max);
  if (next.has_value()) return next;
  // A segment that was replaced in the meantime is not damaged.
  if (core_.current.list()->find(from.value) != meta) return std::optional(from);
  return missing_is_damage(next.error(), meta->name());
}

// Stops only before a frame of records, which the index can find again.
Result<std::optional<Offset>> ReplicaReader::verify_segment(const SegmentMeta& meta, Offset from,
                                                            std::size_t bytes_max) const {
  VARVE_TRY_ASSIGN(const Segment held, core_.segments.open(meta));
  const SegmentFrames frames = held.frames();
  SegmentWalk walk = frames.walk();
  const auto near = from.value > meta.base_offset ? held.find(from) : std::nullopt;
  if (near && near->position < meta.end_position) {
    VARVE_TRY_ASSIGN(const Frame frame, frames.read({near->position}));
    if (frame.good() && frame.header.base_offset <= from.value) walk.resume_at(frame);
  }
  const Position stop = walk.state().position + bytes_max;
  const std::uint64_t prefix = prefix_end().index;
  // Damaged entries after the prefix are repaired one by one.
  while (walk.state().position.value < meta.end_position &&
         (walk.state().next_sequence < prefix || meta.end_sequence <= prefix)) {
    VARVE_TRY_ASSIGN(const Frame frame, next_frame(walk, held.file()->name));
    if (frame.position >= stop && !frame.header.is_control() &&
        frame.header.base_offset > from.value)
      return std::optional(Offset{frame.header.base_offset});
    walk.accept(frame);
  }
  (void)leave(held);
  return std::optional(Offset{meta.end_offset});
}

// Replicas read all of their log again and again, and would have all of it in memory in the end. So
// an old segment that was read to its end is closed, and dropped from the page cache once nobody
// needs what was read any more: mapped pages would stay there.
std::shared_ptr<const void> ReplicaReader::leave(const Segment& held) const {
  const auto keep = core_.options.page_cache_bytes;
  if (!keep || held.meta().next_position() + *keep > appender_.end().next_position)
    return held.file();
  core_.segments.forget({held.meta()});
  return {held.file().get(), [file = held.file(), storage = core_.storage](const void*) mutable {
            (void)guarded([&] {
              const std::string name = std::exchange(file, nullptr)->name;
              if (const auto left = storage->open(name, OpenMode::read)) (*left)->drop_cache();
            });
          }};
}

// Walks a segment from its start to the frame that has, or would have, that number. What is damaged
// on the way stays as it is.
Result<SegmentState> ReplicaReader::walk_to(const SegmentFile& file, const SegmentMeta& meta,
                                            std::uint64_t sequence, GrowingIndex& index) {
  const SegmentFrames frames(file, {meta.end_position}, meta.start());
  SegmentWalk walk = frames.walk();
  while (walk.state().next_sequence < sequence || walk.state().position < after_begin) {
    VARVE_TRY_ASSIGN(const auto frame, next_whole(walk, meta, file.name, sequence));
    if (!frame) continue;
    if (!frame->header.is_control())
      index.add({frame->header.base_offset, frame->position.value, walk.state().newest_ms});
    walk.accept(*frame);
  }
  return walk.state();
}

}  // namespace varve::inline v0::detail
