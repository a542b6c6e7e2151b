#include "log/replica_writer.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/truncate_suffix.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/segment_times.hpp"
#include "varve/detail/store/entry_frame.hpp"

namespace varve::inline v0 {

bool ReplicaEntry::is_whole() const noexcept {
  return records == 0 || detail::checksum(body) == check;
}

}  // namespace varve::inline v0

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

// Walks a segment from its start to the frame that has, or would have, that number. What is damaged
// on the way stays as it is.
Result<SegmentState> walk_to(const SegmentFile& file, const SegmentMeta& meta,
                             std::uint64_t sequence, GrowingIndex& index) {
  MappedSource source = file.source({meta.end_position});
  SegmentWalk walk(FrameReader(source, file.header.salt), meta.start());
  while (walk.state().next_sequence < sequence || walk.state().position < after_begin) {
    VARVE_TRY_ASSIGN(const auto frame, next_whole(walk, meta, file.name, sequence));
    if (!frame) continue;
    if (!frame->header.is_control())
      index.add({frame->header.base_offset, frame->position.value, walk.state().newest_ms});
    walk.accept(*frame);
  }
  return walk.state();
}

Timestamp time_of(std::int64_t time_ms) { return Timestamp(std::chrono::milliseconds(time_ms)); }

ReplicaPoint point_of(const SegmentMeta& meta) { return {meta.base_sequence, {meta.base_offset}}; }

// For a replicator there is one kind of want that passes: of whatever it takes to use the disk.
Error as_no_space(Error error) {
  if (error == Errc::no_space || !is_transient(error)) return error;
  return {Errc::no_space, error.message()};
}

LogEnd end_of(const SegmentMeta& meta, std::int64_t append_time_ms) {
  return {meta.end_offset, meta.end_sequence, meta.base_position + meta.end_position,
          append_time_ms,  meta.id,           meta.end_position};
}

}  // namespace

ReplicaWriter::ReplicaWriter(std::shared_ptr<LogCore> core,
                             std::shared_ptr<ManifestKeeper> manifest, Appender& appender,
                             Chores& chores, std::unique_ptr<ReplicaState> state)
    : core_(std::move(core)),
      manifest_(std::move(manifest)),
      appender_(appender),
      chores_(chores),
      state_(std::move(state)) {
  // A watermark is true for ever, but what a loss of power took from this log is only there again
  // when it was replicated anew.
  core_->marks.committed.store(std::min(state_->high_watermark(), core_->marks.end.load()));
  core_->needed_offset.store(core_->marks.start.load());
}

// ---- what there is -----------------------------------------------------------------------------

Result<ReplicaPoint> ReplicaWriter::start() const {
  const SegmentMeta active = appender_.active_meta();  // first: by now it may be sealed
  const auto list = core_->segments.list();
  if (list->sealed.empty() && active.id == 0) return end();
  ReplicaPoint start = point_of(list->sealed.empty() ? active : list->sealed.front());
  // The segment's first frame has the time. Where that is damaged, or gone just now, there is none.
  if (const auto held = find(start)) {
    MappedSource source = held->file->source({held->meta.end_position});
    const auto begin = FrameReader(source, held->file->header.salt).read({segment_header_bytes});
    if (begin && begin->good()) start.time = time_of(begin->header.append_time_ms);
  }
  return start;
}

ReplicaPoint ReplicaWriter::end() const {
  const LogEnd end = appender_.end();
  return {end.next_sequence, {end.next_offset}, time_of(end.append_time_ms)};
}

Result<ReplicaWriter::Held> ReplicaWriter::find(const ReplicaPoint& from) const {
  for (;;) {
    const SegmentMeta active = appender_.active_meta();
    const auto list = core_->segments.list();
    if (active.id != 0 && from.index >= active.base_sequence) {
      if (list->active && list->active->id == active.id)
        return Held{active, list->active->file, list->active->index->find(from.offset)};
      std::this_thread::yield();  // it rolled just now, or the log is about to end elsewhere
      continue;
    }
    const std::size_t begun = list->sealed.count_before(
        [&](const SegmentMeta& one) { return one.base_sequence <= from.index; });
    if (begun == 0)
      return Error(Errc::offset_out_of_range,
                   "entry " + std::to_string(from.index + 1) + " is not in the log any more");
    const SegmentMeta meta = list->sealed[begun - 1];
    VARVE_TRY_ASSIGN(const OpenSegment open, core_->segments.open(meta));
    return Held{meta, open.file, open.find(from.offset)};
  }
}

// Stands before the entry after that index. Damage on the way there does not matter, but right
// before the entry: then it is not known where that begins.
Result<SegmentWalk> ReplicaWriter::find(const Held& held, ByteSource& source, std::uint64_t index) {
  SegmentWalk walk(FrameReader(source, held.file->header.salt), held.meta.start());
  if (held.near && held.near->position < held.meta.end_position) {
    VARVE_TRY_ASSIGN(const Frame frame, walk.frames().read({held.near->position}));
    if (frame.good() && frame.header.sequence <= index) walk.resume_at(frame);
  }
  while (walk.state().next_sequence < index || walk.state().position < after_begin) {
    VARVE_TRY_ASSIGN(const auto frame, next_whole(walk, held.meta, held.file->name, index));
    if (frame) walk.accept(*frame);
  }
  return walk;
}

// Damage to a segment's begin is repaired as soon as the entry after it is read, which needs no
// other replica. Where it cannot be, it is damage like any other.
Result<void> ReplicaWriter::look_at_begin(const Held& held, SegmentWalk walk) const {
  VARVE_TRY_ASSIGN(const Frame begin, walk.frames().read({segment_header_bytes}));
  if (begin.good()) return {};
  VARVE_TRY_ASSIGN(const Frame first, next_frame(walk, held.file->name));
  VARVE_TRY_ASSIGN(const auto writable,
                   SegmentFile::open(*core_->storage, held.meta.name(), OpenMode::write, core_->log,
                                     held.meta.id));
  VARVE_TRY(repair_begin(*writable->file, held, walk.frames(), FrameFields::like(first.header, 0)));
  return writable->file->sync();
}

Result<ReplicaEntries> ReplicaWriter::read(const ReplicaPoint& from, std::size_t bytes_max) const {
  ReplicaEntries read;
  read.end = from;
  if (from.index >= end().index) return read;
  VARVE_TRY_ASSIGN(const Held held, find(from));
  MappedSource source = held.file->source({held.meta.end_position});
  VARVE_TRY_ASSIGN(SegmentWalk walk, find(held, source, from.index));
  if (walk.state().position == after_begin) VARVE_TRY(look_at_begin(held, walk));
  for (std::size_t bytes = 0;
       bytes < bytes_max && walk.state().next_sequence < held.meta.end_sequence;) {
    VARVE_TRY_ASSIGN(const Frame frame, next_frame(walk, held.file->name));
    walk.accept(frame);
    if (frame.header.is_control() && !frame.header.is_entry()) continue;
    read.entries.push_back(
        {{frame.header.epoch}, frame.count, frame.header.body_check, frame.body});
    read.end = {
        frame.header.sequence + 1, {frame.end_offset()}, time_of(frame.header.append_time_ms)};
    bytes += frame.body.size() + frame_header_bytes;
  }
  const bool ends = held.meta.sealed && walk.state().next_sequence == held.meta.end_sequence;
  read.pinned = ends ? leave(held) : held.file;
  return read;
}

// Replicas read all of their log again and again, and would have all of it in memory in the end. So
// an old segment that was read to its end is closed, and dropped from the page cache once nobody
// needs what was read any more: mapped pages would stay there.
std::shared_ptr<const void> ReplicaWriter::leave(const Held& held) const {
  const auto keep = core_->options.page_cache_bytes;
  if (!keep || held.meta.next_position() + *keep > appender_.end().next_position) return held.file;
  core_->segments.forget({held.meta});
  return {held.file.get(), [file = held.file, storage = core_->storage](const void*) mutable {
            (void)guarded([&] {
              const std::string name = std::exchange(file, nullptr)->name;
              if (const auto left = storage->open(name, OpenMode::read)) (*left)->drop_cache();
            });
          }};
}

// ---- the end of the log ------------------------------------------------------------------------

// Of what fails for good the host hears here: nobody else may ever ask this log for anything.
Result<void> ReplicaWriter::answer(const Result<void>& result) const {
  if (result) return result;
  core_->tell_failure();
  return as_no_space(result.error());
}

Result<void> ReplicaWriter::append(std::span<const ReplicaEntry> entries) {
  const auto stored = appender_.append_entries(entries);
  auto appended = answer(stored);
  const bool lacked_room =
      std::exchange(lacks_room_, !appended && appended.error() == Errc::no_space);
  if (lacks_room_) {
    if (!lacked_room) core_->tell_trouble(stored.error());  // it is tried again and again
    (void)chores_.make_room();                              // for the next try
  }
  // Whoever records what rolls may be behind, or there is nobody.
  if (appended && appender_.rolled_count() >= Chores::rolled_max)
    return answer(chores_.record_rolled());
  return appended;
}

Result<void> ReplicaWriter::truncate(std::uint64_t index) {
  if (index >= end().index) return {};
  return answer(chores_.exclusively([&] {
    return appender_.change_end([&](bool& begun) { return truncate_after(index, begun); });
  }));
}

Result<void> ReplicaWriter::restart(const ReplicaPoint& start) {
  std::vector<SegmentMeta> gone;
  VARVE_TRY(answer(chores_.exclusively([&] {
    return appender_.change_end([&](bool& begun) { return begin_at(start, gone, begun); });
  })));
  core_->counters.removed.fetch_add(gone.size(), std::memory_order_relaxed);
  for (const SegmentMeta& meta : gone)
    core_->tell([&](Observer& watching) { watching.on_removed(meta.info()); });
  return {};
}

// Has the manifest say where the log is to end, and makes it so.
Result<void> ReplicaWriter::cut(const std::function<void(Manifest&)>& change, bool& begun) {
  begun = true;  // also if it cannot even be said whether
  const auto mark = [&](Manifest& manifest) {
    manifest.clean = false;
    manifest.truncating = true;
    change(manifest);
    // It may not know of the last ones yet, if there was no room to tell it.
    for (const SegmentMeta& one : manifest.segments)
      manifest.next_segment_id = next_id_after(manifest.next_segment_id, one.id);
    for (const DroppedSegment& one : manifest.dropped)
      manifest.next_segment_id = next_id_after(manifest.next_segment_id, one.id);
  };
  const auto stored = store_in_any_room(*core_->storage, manifest_->snapshot(),
                                        [&] { return manifest_->update(mark); });
  if (!stored) {
    begun = !is_transient(stored.error());
    return stored;
  }
  state_->show_truncation();
  Manifest done = manifest_->snapshot();
  VARVE_TRY(truncate_files(*core_->storage, done));
  return store_in_any_room(*core_->storage, done, [&] {
    return manifest_->update([&](Manifest& manifest) { manifest = done; });
  });
}

Result<Appender::NewEnd> ReplicaWriter::truncate_after(std::uint64_t index, bool& begun) {
  VARVE_TRY_ASSIGN(const Held held, find({index, {}}));
  const std::shared_ptr<SegmentWriter> active = appender_.active();
  const SegmentMeta active_meta = appender_.active_meta();
  const std::int64_t clock_ms = appender_.end().append_time_ms;
  auto draft = core_->segments.draft();
  std::vector<SegmentMeta> segments = draft.list->sealed.all();
  if (active) segments.push_back(active_meta);
  const auto after = std::upper_bound(
      segments.begin(), segments.end(), index,
      [](std::uint64_t wanted, const SegmentMeta& one) { return wanted < one.base_sequence; });
  const std::vector<SegmentMeta> gone(after, segments.end());
  segments.erase(after, segments.end());
  SegmentMeta& last = segments.back();

  const bool is_active = active && last.id == active->id();
  const auto growing = std::make_shared<GrowingIndex>(core_->options.index_interval_bytes);
  VARVE_TRY_ASSIGN(SegmentState end, walk_to(*held.file, last, index, *growing));
  // What would tell is damaged; the clock of what is taken back is no less.
  if (end.append_time_ms == no_time) end.append_time_ms = clock_ms;
  last.end_at(end);
  last.sealed = false;
  VARVE_TRY(cut(
      [&](Manifest& manifest) {
        manifest.segments = segments;
        manifest.end_after_last();
        manifest.append_time_ms = end.append_time_ms;
        for (const SegmentMeta& one : gone) manifest.dropped.push_back({one.id, one.base_offset});
      },
      begun));

  Appender::NewEnd next{end_of(last, end.append_time_ms), nullptr};
  if (is_active) {
    next.active = active->rewind(last, end, growing);
  } else {
    VARVE_TRY_ASSIGN(auto reopened, SegmentFile::open(*core_->storage, last.name(), OpenMode::write,
                                                      core_->log, last.id));
    VARVE_TRY_ASSIGN(next.active, SegmentWriter::resume(std::move(reopened), last, end, growing,
                                                        core_->options.reserve_bytes));
  }
  auto view = std::make_shared<ActiveView>(
      ActiveView{next.active->shared_file(), growing, last.id, last.base_offset, next.active});
  draft.list->sealed = SegmentTable(std::span(segments).first(segments.size() - 1));
  draft.list->active = std::move(view);
  core_->segments.publish(std::move(draft));
  core_->segments.forget({last});
  core_->segments.forget(gone);
  return next;
}

Result<Appender::NewEnd> ReplicaWriter::begin_at(const ReplicaPoint& start,
                                                 std::vector<SegmentMeta>& gone, bool& begun) {
  LogEnd end = appender_.end();
  const SegmentMeta active_meta = appender_.active_meta();
  auto draft = core_->segments.draft();
  end.next_offset = start.offset.value;
  end.next_sequence = start.index;
  end.append_time_ms = start.time.time_since_epoch().count();
  end.segment_id = end.segment_end = 0;
  gone = draft.list->sealed.all();
  if (active_meta.id != 0) gone.push_back(active_meta);
  VARVE_TRY(cut(
      [&](Manifest& manifest) {
        manifest.segments.clear();
        for (const SegmentMeta& one : gone) manifest.dropped.push_back({one.id, one.base_offset});
        manifest.start_offset = manifest.next_offset = end.next_offset;
        manifest.next_sequence = end.next_sequence;
        manifest.next_position = end.next_position;
        manifest.append_time_ms = end.append_time_ms;
      },
      begun));
  draft.list->sealed = {};
  draft.list->active.reset();
  // The start is never after the end, whoever looks.
  Watermarks& marks = core_->marks;
  marks.end.store(std::max(marks.end.load(), end.next_offset));
  marks.durable.store(std::max(marks.durable.load(), end.next_offset));
  marks.start.store(end.next_offset);
  core_->segments.publish(std::move(draft));
  core_->segments.forget(gone);
  // Where others begin, all before is agreed on. Not before the list: who sees this looks there.
  commit(start.offset);
  return Appender::NewEnd{end, nullptr};
}

// ---- damage ------------------------------------------------------------------------------------

Result<void> ReplicaWriter::repair(const ReplicaPoint& from,
                                   std::span<const ReplicaEntry> entries) {
  return answer(chores_.exclusively([&] { return write_over(from, entries); }));
}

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

// The same frame that a writer would have left there.
Result<void> write_frame(StorageFile& file, Position position, const FrameFields& fields,
                         Bytes body, BodySum sum, std::uint32_t records, std::uint64_t salt) {
  std::vector<std::byte> frame;
  put_frame(frame, fields, body, sum, records, sync_lag_unknown, salt, position);
  return file.write_at(position, frame);
}

std::size_t count_before(const SegmentTable& sealed, const SegmentMeta& meta) {
  return sealed.count_before(
      [&](const SegmentMeta& one) { return one.base_sequence < meta.base_sequence; });
}

// A sealed segment's last frame, if it is damaged.
Result<void> repair_end(StorageFile& file, Position position, const FrameReader& frames,
                        const FrameFields& fields) {
  VARVE_TRY_ASSIGN(const Frame found, frames.read(position));
  if (found.good()) return {};
  const auto body = encode_end();
  return write_frame(file, position, fields, body, BodySum(body), 0, frames.salt());
}

}  // namespace

// A segment's first frame, if it is damaged: what precedes the segment is known.
Result<void> ReplicaWriter::repair_begin(StorageFile& file, const Held& held,
                                         const FrameReader& frames,
                                         const FrameFields& first) const {
  VARVE_TRY_ASSIGN(const Frame found, frames.read({segment_header_bytes}));
  if (found.good()) return {};
  BeginBody begin{held.meta.base_position, 0, 0};
  const SegmentTable sealed = core_->segments.list()->sealed;
  const std::size_t before = count_before(sealed, held.meta);
  if (before > 0) {
    const SegmentMeta predecessor = sealed[before - 1];
    begin = {begin.base_position, predecessor.named_id(), predecessor.named_end()};
  }
  FrameFields fields = first;
  fields.flags = flag_control;
  const auto body = encode(begin);
  return write_frame(file, {segment_header_bytes}, fields, body, BodySum(body), 0,
                     held.file->header.salt);
}

// What the log's clock said before these entries, with which a segment begins whose first frame is
// damaged. The end of the segment before knows. Else: no more than the next frame that tells.
Result<std::int64_t> ReplicaWriter::time_before(std::span<const ReplicaEntry> entries,
                                                const FrameReader& frames, const SegmentState& at,
                                                const SegmentMeta& meta) const {
  const SegmentTable sealed = core_->segments.list()->sealed;
  if (const std::size_t before = count_before(sealed, meta); before > 0)
    if (const auto time = last_append_ms(core_->segments, sealed.all(), nullptr, before - 1))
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
Result<void> ReplicaWriter::write_over(const ReplicaPoint& from,
                                       std::span<const ReplicaEntry> entries) {
  VARVE_TRY_ASSIGN(const Held held, find(from));
  MappedSource source = held.file->source({held.meta.end_position});
  VARVE_TRY_ASSIGN(const SegmentWalk walk, find(held, source, from.index));
  SegmentState at = walk.state();
  VARVE_TRY_ASSIGN(const auto writable,
                   SegmentFile::open(*core_->storage, held.meta.name(), OpenMode::write, core_->log,
                                     held.meta.id));
  for (; !entries.empty(); entries = entries.subspan(1)) {
    const ReplicaEntry& entry = entries.front();
    if (at.append_time_ms == no_time) {
      VARVE_TRY_ASSIGN(at.append_time_ms, time_before(entries, walk.frames(), at, held.meta));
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
    VARVE_TRY_ASSIGN(const auto next,
                     walk.frames().probe(at.position + frame_alignment, {held.meta.end_position}));
    const LogEnd end = appender_.end();
    const bool too_late =
        after.next_sequence == end.next_sequence && made.time_ms > end.append_time_ms;
    if (other_epoch || too_late || !fits(after, entry.epoch.value, next, held.meta))
      return Error(Errc::invalid_argument, held.file->name + ": at " +
                                               std::to_string(at.position.value) +
                                               ": something else was there");
    if (at.position == after_begin)
      VARVE_TRY(repair_begin(*writable->file, held, walk.frames(), fields));
    VARVE_TRY(write_frame(*writable->file, at.position, fields, entry.body, made.body,
                          entry.records, held.file->header.salt));
    if (held.meta.sealed && after.next_sequence == held.meta.end_sequence &&
        after.position.value < held.meta.end_position)
      VARVE_TRY(repair_end(
          *writable->file, after.position, walk.frames(),
          {after.next_offset, after.next_sequence, made.time_ms, entry.epoch.value, flag_control}));
    at = after;
  }
  return writable->file->sync();
}

// ---- what belongs to the replica ---------------------------------------------------------------

void ReplicaWriter::commit(Offset high_watermark) noexcept {
  Watermarks& marks = core_->marks;
  std::uint64_t known = marks.committed.load(std::memory_order_relaxed);
  do {
    if (high_watermark.value <= known) return;
  } while (!marks.committed.compare_exchange_weak(
      known, high_watermark.value, std::memory_order_release, std::memory_order_relaxed));
  state_->show_high_watermark(high_watermark.value);
  marks.appended.notify_all();
  marks.synced.notify_all();
}

// Waits for nobody: whoever calls it may have the heartbeats of other logs to send.
void ReplicaWriter::release(const ReplicaPoint& needed) noexcept {
  core_->needed_offset.store(std::max(core_->needed_offset.load(), needed.offset.value));
  core_->needed_entry.store(std::max(core_->needed_entry.load(), needed.index));
}

Result<void> ReplicaWriter::save(Bytes state) {
  const auto saved = state_->save(state);
  if (!saved && !is_transient(saved.error())) core_->fail(saved.error());
  return answer(saved);
}

}  // namespace varve::inline v0::detail
