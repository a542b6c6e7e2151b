#include "read/follower.hpp"

#include <algorithm>
#include <thread>
#include <unordered_set>
#include <utility>
#include <vector>

#include "runtime/doorbell.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

namespace {
// How often the manifest is looked at while nothing appears: it says what the frames cannot, that
// the log was truncated or recovered by another writer.
constexpr std::chrono::milliseconds reload_interval{20};

Error log_replaced() {
  return {Errc::corrupt,
          "the log was replaced or its active segment was deleted while it was being read; open "
          "the log again"};
}

// The base offset of the sealed frame at `position`.
Result<std::uint64_t> offset_at(ByteSource& source, const SegmentFile& file,
                                const SegmentMeta& meta, Position position) {
  if (position.value <= segment_header_bytes) return meta.base_offset;
  VARVE_TRY_ASSIGN(const Frame frame,
                   FrameReader(source, file.header.salt).read_unverified(position));
  if (!frame.header_valid) return Errc::corrupt;
  return frame.header.base_offset;
}
// Readers meet other damage on their way to the end.
std::optional<Damage> find_lost_end(const std::vector<Damage>& lost, std::uint64_t end) {
  const auto found = std::ranges::find_if(lost, [&](const Damage& one) {
    const auto segment = parse_segment_name(one.file);
    return one.offsets.end.value > end || (segment && segment->value >= end);
  });
  return found == lost.end() ? std::nullopt : std::optional(*found);
}

}  // namespace

Epoch Follower::epoch() const {
  const std::lock_guard lock(mutex_);
  return {epoch_};
}

SegmentMeta Follower::active_meta() {
  const std::lock_guard lock(mutex_);
  SegmentMeta meta = meta_;
  if (!walk_) return meta;
  meta.end_offset = end_.next_offset;
  meta.end_position = static_cast<std::uint32_t>(walk_->state().position.value);
  find_newest_time();
  if (growing_) (void)walk_->read();  // for the times of the records that it has got since
  meta.newest_ms = skimmed_ ? no_time : walk_->newest_ms();
  return meta;
}

// Reads the frames that opening has skimmed. If that fails, the time stays the greatest possible,
// so that no search passes over the segment.
void Follower::find_newest_time() {
  if (!skimmed_) return;
  SegmentState state = walk_->state();
  MappedSource source = file_->source(state.position);
  const auto scan = scan_segment(source, *file_, state.position.value, meta_.start(),
                                 {.stop = state.position.value, .live = true});
  if (!scan) return;
  state.newest_ms = scan->far_end.newest_ms;
  walk_ = SegmentWalk(walk_->frames(), state, walk_->ended());
  skimmed_ = false;
}

Result<void> Follower::adopt(Recovered recovered) {
  if (recovered.active) VARVE_TRY(map_whole(*recovered.active));
  const Manifest& manifest = recovered.manifest;
  const auto before = core_.current.list();
  const auto list = new_shared<SegmentList>();
  auto next = new_shared<LogVersion>(LogVersion{new_shared<ManifestFacts>(manifest), list});
  NewBounds bounds{recovered.end.next_offset, 0, find_truncation(manifest)};
  // It counts as adopted when all of it is: where memory runs out on the way, the next look begins
  // anew.
  generation_ = 0;
  file_.reset();
  walk_.reset();
  growing_.reset();
  next_segment_id_ = manifest.next_segment_id;
  const auto epoch =
      std::max(manifest.epoch(), recovered.active ? recovered.active->scan.epoch : 0);
  cutting_ = manifest.truncating;
  end_ = recovered.end;
  durable_position_ = recovered.durable_position;
  found_position_ = synced_end_ = 0;
  std::unordered_set<std::uint64_t> kept;
  for (const SegmentMeta& meta : manifest.segments) {
    kept.insert(meta.id);
    if (meta.sealed) list->sealed.push_back(meta);
  }
  for (TailSegment& segment : recovered.sealed_tail) {
    segment.meta.sealed = true;
    list->sealed.push_back(segment.meta);
  }
  core_.replicated = manifest.replicated;
  core_.cleaned.store(manifest.cleaned_offset, std::memory_order_relaxed);
  if (recovered.active) follow(*std::move(recovered.active), *list);
  // Another writer's recovery may have taken back what was never durable, but only replicas take
  // back what was. What is found now is an estimate, but for what was truncated: that was durable.
  std::uint64_t known = core_.replicated ? 0 : core_.marks.durable.load();
  if (bounds.truncation) known = std::min(known, bounds.truncation->end);
  bounds.durable = std::min(std::max({known, manifest.start_offset, recovered.durable_offset}),
                            end_.next_offset);
  const std::uint64_t kept_end = bounds.truncation ? bounds.truncation->end : end_.next_offset;
  core_.marks.held.store(std::min(core_.marks.held.load(), kept_end));
  core_.current.publish(nullptr, std::move(next), bounds);
  epoch_ = epoch;
  // Files that are gone take room for as long as they are open.
  std::vector<SegmentMeta> gone;
  for (const SegmentMeta& meta : before->sealed)
    if (!kept.contains(meta.id)) gone.push_back(meta);
  core_.segments.forget(gone);
  publish_marks();
  generation_ = manifest.generation;
  if (manifest.journal.lease != lease_) journal_damage_.reset();
  lost_end_ = find_lost_end(recovered.report.lost, end_.next_offset);
  return {};
}

// The writer has truncated the suffix if a new epoch begins below the known end.
std::optional<Truncations::Range> Follower::find_truncation(const Manifest& manifest) {
  const auto begun = std::find_if(manifest.epochs.begin(), manifest.epochs.end(),
                                  [&](const EpochStart& one) { return one.epoch > epoch_; });
  if (manifest.replicated || begun == manifest.epochs.end()) return {};
  const std::uint64_t end = core_.marks.end.load();
  if (begun->offset >= end) return {};
  core_.truncations.reserve();
  return Truncations::Range{begun->offset, end};
}

// Maps a segment as large as it may become.
Result<void> Follower::map_whole(const TailSegment& segment) {
  return segment.file->map(
      std::max<std::uint64_t>(segment.file->header.capacity, segment.file_size), MapMode::read);
}

// Goes on with a mapped segment where its scan ended, and puts it after the sealed ones of
// `list`.
void Follower::follow(TailSegment segment, SegmentList& list) {
  // All memory first, so that it goes on there or stays where it was.
  std::string name = segment.file->name;
  list.active = new_shared<ActiveView>(
      ActiveView{Segment::growing(segment.file, Index(segment.index), segment.meta.base_offset),
                 nullptr, segment.meta.base_sequence});
  file_ = std::move(segment.file);
  meta_ = segment.meta;
  index_ = segment.index;
  skimmed_ = segment.scan.skimmed;
  source_.emplace(*file_->mapping, Position{segment.file_size}, nullptr, std::move(name));
  SegmentState state = segment.scan.far_end;
  // An open frame may have grown since, or be sealed by now: read it again.
  if (segment.scan.open_frame && state.next_offset == segment.scan.end.next_offset)
    state = segment.scan.before_open;
  walk_.emplace(FrameReader(*source_, file_->header.salt), state, segment.scan.far_ended);
}

void Follower::follow_and_publish(TailSegment segment, std::shared_ptr<SegmentList> list) {
  auto next = new_shared<LogVersion>(LogVersion{core_.current.facts(), list});
  follow(std::move(segment), *list);
  core_.current.publish(nullptr, std::move(next));
}

Result<void> Follower::refresh() {
  const std::lock_guard lock(mutex_);
  return catch_up();
}

Result<void> Follower::refresh_structure() {
  const std::lock_guard lock(mutex_);
  reloaded_ = {};
  return catch_up();
}

Result<void> Follower::refresh_end() {
  const std::lock_guard lock(mutex_);
  // A replica that was idle keeps its lease when it is recovered.
  if ((journal_damage_ || lost_end_) && core_.storage->has_running_writer()) {
    reloaded_ = {};
    journal_damage_.reset();
    lost_end_.reset();
  }
  VARVE_TRY(catch_up());
  if (journal_damage_) return journal_refusal(*journal_damage_);
  if (lost_end_) return to_error(*lost_end_);
  return {};
}

// A replica's records wait for its peers, whatever is synced here.
Result<void> Follower::sync_if_abandoned() {
  const std::lock_guard lock(mutex_);
  const std::uint64_t end = end_.next_offset;
  if (core_.replicated || replaced_ || end == synced_end_ || core_.storage->has_running_writer())
    return {};
  const auto synced = sync_tail(*core_.storage, core_.options, generation_);
  // No append waits on a file system that takes no writes, and what it holds must stay readable.
  if (!synced.has_value() && (synced.error().code() == std::errc::read_only_file_system ||
                              synced.error().code() == std::errc::invalid_argument)) {
    const std::uint64_t shown = core_.marks.acknowledged();
    core_.marks.held.store(end, std::memory_order_release);
    if (shown < end) return {};
  }
  VARVE_TRY_ASSIGN(const auto durable, synced);
  if (!durable) {
    reloaded_ = {};
    return catch_up();
  }
  synced_end_ = end;
  raise_durable(std::min(*durable, end));
  return {};
}

// One that cannot be read now, for want of a descriptor perhaps, says nothing. If there is none, or
// it is another log's, all of this one was removed.
std::optional<Follower::Listed> Follower::load_listed(const LogCore& core) {
  const auto loaded = load_manifest(*core.storage);
  if (!loaded.has_value()) return std::nullopt;
  const std::optional<Manifest>& manifest = *loaded;
  if (!manifest || manifest->log != core.log) return Listed();
  Listed listed{manifest->generation, manifest->next_segment_id};
  for (const SegmentMeta& meta : manifest->segments) listed.ids.insert(meta.id);
  return listed;
}

Deadline Follower::close_removed() {
  if (!listed_ || !has_generation(*core_.storage, core_.log, listed_->generation))
    listed_ = load_listed(core_);
  return core_.segments.close_removed([&](std::uint64_t id) {
    // The writer lists a segment some time after it has begun it, but for one that it made by
    // compacting.
    return !listed_ || listed_->ids.contains(id) ||
           ((id & compacted_id) == 0 && id >= listed_->next_segment_id);
  });
}

namespace {
// An empty log would be taken for what the replicas agreed on.
Error unknown_watermark(const char* why) {
  return damage_error(std::string(replica_name),
                      std::string("the committed offset is unknown: ") + why);
}
}  // namespace

// What this replica's writer has shown of the replicas' agreement.
Result<void> Follower::read_watermark() {
  if (!core_.replicated) return {};
  if (!replica_) {
    auto opened = core_.storage->open(replica_name, OpenMode::read);
    if (!opened && is_missing(opened.error())) return unknown_watermark("the file is missing");
    VARVE_TRY_ASSIGN(replica_, std::move(opened));
  }
  VARVE_TRY_ASSIGN(auto shown, ReplicaState::read_shown(*replica_));
  if (!shown && core_.marks.committed.load() > 0) return {};  // what was known stays true
  // Nothing is known yet. Its writer may have been interrupted while it stored it.
  for (; !shown && looks_left_ > 0; --looks_left_) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    VARVE_TRY_ASSIGN(shown, ReplicaState::read_shown(*replica_));
  }
  if (!shown) return unknown_watermark("the file is damaged; reopen the replica to rewrite it");
  if (shown->cuts != cuts_) {
    // The replicas agreed on what came instead of what was cut, and that may still be known here.
    // Until the writer is done it is also in the files, and nothing new is agreed on; the manifest
    // after that is another one.
    reloaded_ = {};
    VARVE_TRY(reload());
    if (!cutting_) {
      // One that was sealed again may be as long as before, and still have another index.
      core_.segments.forget_below(~std::uint64_t{0});
      cuts_ = shown->cuts;
    }
  }
  core_.marks.committed.store(shown->high_watermark, std::memory_order_release);
  return {};
}

void Follower::pause(std::uint64_t end, std::chrono::microseconds longest) {
  std::unique_lock lock(mutex_);
  if (core_.marks.end.load(std::memory_order_relaxed) != end) return;  // another reader saw to it
  if (!growing_) {
    lock.unlock();
    return std::this_thread::sleep_for(longest);
  }
  const std::shared_ptr<SegmentFile> mapped = file_;
  const std::byte* const frame = mapped->mapping->data() + walk_->state().position.value;
  const std::uint32_t bytes = growing_->bytes();
  lock.unlock();
  Doorbell::wait(frame + word1_at, bytes, longest);
}

Result<void> Follower::catch_up() {
  if (core_.closed.load()) return {};
  auto taken = take_in();
  find_durable_offset();
  return taken;
}

Result<void> Follower::take_in() {
  if (replaced_) return log_replaced();
  VARVE_TRY(read_watermark());
  // If that fails, walking says why.
  if (walk_ && file_->mapping->faulted()) (void)map_again();
  // Once through what is there, not until there is no more: a busy writer would keep us here for
  // ever.
  for (bool reloaded = false;;) {
    // Until a replica's truncation is finished, its files hold entries beyond the manifest's end.
    if (cutting_) {
      VARVE_TRY_ASSIGN(reloaded, reload());
      if (cutting_) return {};
    }
    if (walk_) {
      // A file may have become shorter because there is another writer by now.
      if (auto walked = walk(); !walked) {
        reloaded_ = {};  // whenever it was looked at
        VARVE_TRY_ASSIGN(reloaded, reload());
        if (!reloaded) return walked;
        continue;
      }
    }
    bool entered = false;
    if (!walk_ || walk_->ended()) {
      VARVE_TRY_ASSIGN(entered, enter_successor());
    }
    if (entered) continue;
    if (reloaded) return {};
    VARVE_TRY_ASSIGN(reloaded, reload());
    if (!reloaded) return {};
  }
}

// Walks over what is complete and reads what is open.
Result<void> Follower::walk() {
  if (growing_) {
    VARVE_TRY_ASSIGN(const bool grown, grow());
    if (grown) return {};
    growing_.reset();
  }
  VARVE_TRY_ASSIGN(const std::uint64_t size, file_->file->size());
  source_->set_limit({std::min<std::uint64_t>(size, file_->mapping->size())});
  while (!walk_->ended()) {
    VARVE_TRY_ASSIGN(const Frame frame, walk_->read());
    if (frame.good()) epoch_ = std::max(epoch_, frame.header.epoch);
    // Anything else is the writer at work, or a tail that it left torn: it will be seen in time.
    if (frame.state == FrameState::open) {
      end_.next_offset = frame.header.base_offset + frame.count;
      growing_.emplace(frame);
      note_open_frame(frame.header.body_check, frame.header.sync_lag);
      break;
    }
    if (frame.state != FrameState::sealed) break;
    note_durable(durable_proof(frame.header.proven_lag(), frame.position));
    if (!frame.header.is_control())
      index_->add({frame.header.base_offset, frame.position.value, walk_->state().newest_ms});
    walk_->accept(frame);
    end_.next_offset = walk_->state().next_offset;
    end_.next_sequence = walk_->state().next_sequence;
    end_.append_time_ms = walk_->state().append_time_ms;
  }
  publish_marks();
  return {};
}

// What faulted once stays unreadable in that mapping. If the medium is well again where the walk
// stands, it goes on there in another one.
Result<void> Follower::map_again() {
  TailSegment same;
  VARVE_TRY_ASSIGN(same.file, SegmentFile::open(*core_.storage, meta_.name(), OpenMode::read,
                                                core_.log, meta_.id));
  VARVE_TRY_ASSIGN(same.file_size, same.file->file->size());
  VARVE_TRY(map_whole(same));
  if (const Position at = walk_->state().position; !walk_->ended())
    VARVE_TRY(same.file->mapping->populate(at, at + frame_header_bytes));
  same.meta = meta_;
  same.index = index_;
  same.scan.far_end = walk_->state();
  same.scan.far_ended = walk_->ended();
  same.scan.skimmed = skimmed_;
  growing_.reset();
  follow_and_publish(std::move(same), new_shared<SegmentList>(*core_.current.list()));
  return {};
}

// Takes in what has changed in the open frame. False: it is to be read anew.
Result<bool> Follower::grow() {
  VARVE_TRY_ASSIGN(const auto growth, growing_->grow(*source_));
  if (!growth) return false;
  if (growth->count == 0 && growth->durability == durability_ && growth->held_mark == held_mark_)
    return true;
  end_.next_offset += growth->count;
  note_open_frame(growth->durability, growth->held_mark);
  publish_marks();
  return true;
}

void Follower::note_durable(std::optional<std::int64_t> proof) noexcept {
  if (!proof) return;
  const auto base = static_cast<std::int64_t>(meta_.base_position);
  durable_position_ = std::max(
      durable_position_, static_cast<std::uint64_t>(std::max<std::int64_t>(base + *proof, 0)));
}

// Both were read after the records below end_. While the frame is being sealed they mean nothing.
void Follower::note_open_frame(std::uint64_t durability, std::uint32_t held_mark) noexcept {
  durability_ = durability;
  held_mark_ = held_mark;
  const Position frame = walk_->state().position;
  if (durability != durability_word(low32(durability), file_->header.salt, frame)) return;
  note_durable(durable_proof(low32(durability), frame));
  const std::uint64_t held = end_.next_offset - held_count(held_mark, end_.next_offset);
  if (held > core_.marks.held.load(std::memory_order_relaxed))
    core_.marks.held.store(held, std::memory_order_release);
}

void Follower::publish_marks() noexcept {
  // The end first: what is durable is never beyond it.
  if (end_.next_offset > core_.marks.end.load(std::memory_order_relaxed))
    core_.marks.end.store(end_.next_offset, std::memory_order_release);
  if (walk_ && durable_position_ >= meta_.base_position + walk_->state().position.value)
    raise_durable(walk_->state().next_offset);
}

void Follower::raise_durable(std::uint64_t offset) noexcept {
  if (offset > core_.marks.durable.load(std::memory_order_relaxed))
    core_.marks.durable.store(offset, std::memory_order_release);
}

// A sync ends between two frames. If the walk has passed that place, the frame there has the offset.
// If it cannot be read now, the durable offset stays lower until the next call.
void Follower::find_durable_offset() {
  if (!walk_ || durable_position_ == found_position_ ||
      durable_position_ >= meta_.base_position + walk_->state().position.value)
    return;
  const auto offset =
      durable_position_ < meta_.base_position
          ? offset_in_rolled(durable_position_)
          : offset_at(*source_, *file_, meta_, {durable_position_ - meta_.base_position});
  if (!offset) return;
  found_position_ = durable_position_;
  raise_durable(std::min(*offset, core_.marks.end.load(std::memory_order_relaxed)));
}

Result<std::uint64_t> Follower::offset_in_rolled(std::uint64_t position) const {
  const auto list = core_.current.list();
  const std::uint64_t known = core_.marks.durable.load(std::memory_order_relaxed);
  for (std::size_t i = list->sealed.size(); i-- > 0 && list->sealed[i].end_offset > known;) {
    const SegmentMeta meta = list->sealed[i];
    if (meta.base_position > position) continue;
    VARVE_TRY_ASSIGN(const auto file, map_listed(*core_.storage, meta, core_.log));
    MappedSource source = file->source({meta.end_position});
    return offset_at(source, *file, meta, {position - meta.base_position});
  }
  return known;
}

// Whether a segment's first frame, if it is there yet, says that it comes after what was read so
// far. After a loss of power another may have the name.
Result<bool> Follower::continues(const TailSegment& segment) const {
  MappedSource source(*segment.file->mapping, {segment.file_size}, nullptr, segment.file->name);
  VARVE_TRY_ASSIGN(const Frame frame,
                   FrameReader(source, segment.file->header.salt).read({segment_header_bytes}));
  const auto begin = frame.good() ? parse_begin(frame) : std::nullopt;
  if (!begin) return false;
  const std::uint64_t id = walk_ ? meta_.id : end_.segment_id;
  const std::uint64_t end = walk_ ? walk_->state().position.value : end_.segment_end;
  return id == 0 || (begin->predecessor_id == id && begin->predecessor_end == end);
}

// The segment that was walked to its end has a successor named by the next offset.
Result<bool> Follower::enter_successor() {
  TailSegment next;
  auto file = SegmentFile::open(*core_.storage, segment_name({end_.next_offset}), OpenMode::read,
                                core_.log, std::nullopt);
  if (!file) {
    // Damage is no successor either, and told by whoever opens the log.
    if (is_missing(file.error()) || file.error() == Errc::corrupt) return false;
    return file.error();
  }
  next.file = *std::move(file);
  if (next.file->header.id < next_segment_id_) return false;  // it was dropped, and is still there
  // The id of a rewritten segment has no order, so only the manifest tells whether it was dropped.
  if ((next.file->header.id & compacted_id) != 0) {
    reloaded_ = {};
    return false;
  }
  VARVE_TRY_ASSIGN(next.file_size, next.file->file->size());
  VARVE_TRY(map_whole(next));
  VARVE_TRY_ASSIGN(const bool follows, continues(next));
  if (!follows) return false;
  if (!walk_) {  // it was empty, and may have become a replica since
    reloaded_ = {};
    VARVE_TRY_ASSIGN(const bool reloaded, reload());
    if (reloaded) return true;
  }
  next.index = new_shared<GrowingIndex>(core_.options.index_interval_bytes);
  next.meta.id = next.file->header.id;
  next.meta.base_offset = end_.next_offset;
  next.meta.base_sequence = end_.next_sequence;
  next.meta.base_position = end_.next_position;
  auto list = new_shared<SegmentList>(*core_.current.list());
  if (walk_) {
    find_newest_time();
    meta_.end_offset = end_.next_offset;
    meta_.end_sequence = end_.next_sequence;
    meta_.end_position = static_cast<std::uint32_t>(walk_->state().position.value);
    meta_.newest_ms = walk_->state().newest_ms;
    meta_.sealed = true;
    next.meta.base_position = meta_.base_position + meta_.end_position;
    list->sealed.push_back(meta_);
  }
  next.scan.far_end.next_offset = end_.next_offset;
  next.scan.far_end.next_sequence = end_.next_sequence;
  follow_and_publish(std::move(next), std::move(list));
  return true;
}

// A restored backup has the same log id, but other records at the offsets after its end.
bool Follower::was_replaced(const Manifest& manifest, bool file_gone) const {
  if (core_.storage->was_replaced()) return true;
  if (!file_) return manifest.generation < generation_;
  // A replica enlarges its active segment by replacing the file.
  if (!file_gone || manifest.replicated) return false;
  const auto is_followed = [&](const SegmentMeta& meta) { return meta.id == meta_.id; };
  const auto listed = std::ranges::find_if(manifest.segments, is_followed);
  if (listed == manifest.segments.end()) return meta_.id >= manifest.next_segment_id;
  // A suffix truncation seals the segment, and later replaces its file. It takes one epoch and one
  // manifest, whereas the first writer of a backup skips many epochs.
  return !listed->sealed || manifest.is_copy || manifest.epoch() <= epoch_ ||
         manifest.generation < generation_ + (manifest.epoch() - epoch_);
}

// Looks whether the manifest has changed, and if so takes the log's structure from it anew.
Result<bool> Follower::reload() {
  const auto now = std::chrono::steady_clock::now();
  if (now - reloaded_ < reload_interval) return false;
  reloaded_ = now;
  // Before the manifest is read: a writer deletes a segment only after the manifest has dropped it.
  const bool file_gone = file_ && !file_->file->is_named(file_->name);
  // A manifest grows with the log, and most looks find no change.
  if (!file_gone && !replaced_ && !core_.storage->was_replaced() &&
      has_generation(*core_.storage, core_.log, generation_))
    return false;
  VARVE_TRY_ASSIGN(const auto manifest, load_manifest(*core_.storage));
  if (!manifest || manifest->log != core_.log)
    return damage_error(
        std::string(manifest_name),
        manifest ? "the log was replaced by another log; open it again" : "missing");
  replaced_ = was_replaced(*manifest, file_gone);
  if (replaced_) return log_replaced();
  if (manifest->generation == generation_) return false;
  for (int attempt = 0; attempt < attempts_beside_writer; ++attempt) {
    VARVE_TRY_ASSIGN(Recovered recovered, recover_for_following(*core_.storage, core_.options));
    // A suffix truncation meanwhile may have shortened a file, and readers must learn of it.
    VARVE_TRY_ASSIGN(const auto after, load_manifest(*core_.storage));
    if (after && !after->replicated && after->epoch() != recovered.manifest.epoch()) continue;
    VARVE_TRY(adopt(std::move(recovered)));
    return true;
  }
  return false;
}

}  // namespace varve::inline v0::detail
