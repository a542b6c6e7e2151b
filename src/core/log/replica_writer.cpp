#include "log/replica_writer.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "log/replica_image.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/truncate_suffix.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0 {

bool ReplicaEntry::is_whole() const noexcept {
  return records == 0 || detail::checksum(body) == check;
}

}  // namespace varve::inline v0

namespace varve::inline v0::detail {
namespace {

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
                             std::shared_ptr<ManifestKeeper> manifest, BatchEncoder& encoder,
                             KeyGuard* keys, Appender& appender, Chores& chores,
                             std::unique_ptr<ReplicaState> state)
    : core_(std::move(core)),
      manifest_(std::move(manifest)),
      encoder_(encoder),
      keys_(keys),
      appender_(appender),
      chores_(chores),
      state_(std::move(state)),
      reader_(*core_, *manifest_, appender),
      repair_(*core_, appender, reader_) {
  // A watermark is true for ever, but what a loss of power took from this log is only there again
  // when it was replicated anew.
  core_->marks.committed.store(std::min(state_->high_watermark(), core_->marks.end.load()));
  core_->needed_offset.store(core_->marks.start.load());
  state_->raise_synced_index(end().index);  // recovery has synced what it found
  core_->requested_start.store(state_->requested_start());
  if (const auto checkpoint = core_->checkpoint.get()) ReplicaWriter::commit({checkpoint->offset});
}

// ---- the start of the log ----------------------------------------------------------------------

Result<void> ReplicaWriter::truncate_prefix(Offset new_start) {
  VARVE_TRY(chores_.truncate_prefix(new_start, {core_->needed_offset.load()}));
  if (new_start.value <= std::max(core_->marks.start.load(), core_->requested_start.load()))
    return {};
  const std::lock_guard lock(request_mutex_);
  const std::uint64_t start = std::min(new_start.value, core_->marks.end.load());
  if (start <= core_->requested_start.load()) return {};
  // After a power loss, other records could get the offsets of those that were not durable.
  VARVE_TRY(appender_.flusher().wait_durable(start, std::nullopt));
  VARVE_TRY(chores_.while_open([&] { return set_requested_start(start); }));
  appender_.wake_maintenance();
  return {};
}

Result<void> ReplicaWriter::set_requested_start(std::uint64_t offset) {
  auto stored = state_->set_requested_start(offset);
  if (stored)
    core_->requested_start.store(offset);
  else if (!is_transient(stored.error()))
    core_->fail(stored.error());
  return stored;
}

Result<void> ReplicaWriter::limit_requested_start(std::uint64_t offset) {
  return offset < core_->requested_start.load() ? set_requested_start(offset) : Result<void>();
}

std::optional<Offset> ReplicaWriter::checkpoint_offset() const {
  const auto checkpoint = core_->checkpoint.get();
  return checkpoint ? std::optional(Offset{checkpoint->offset}) : std::nullopt;
}

Result<void> ReplicaWriter::verify_checkpoint(std::size_t bytes_max) const {
  VARVE_TRY_ASSIGN(const auto cursor, CheckpointCursor::open(core_));
  return cursor ? cursor->scrub(bytes_max) : Result<void>();
}

void ReplicaWriter::tell_rewritten(std::string_view why) const {
  core_->events.write(events::replica_rewritten, why, Offset{core_->marks.start.load()},
                      Offset{core_->marks.end.load()});
}

// Warns if the log now starts after the records that it had, and no checkpoint includes the others.
void ReplicaWriter::tell_skipped(Offset committed_before) const {
  const Offset start{core_->marks.start.load()};
  if (start > committed_before && !core_->checkpoint.get() &&
      !core_->options.replicator->expects_skipped_records())
    core_->events.write(events::records_skipped, committed_before, start);
}

// ---- the end of the log ------------------------------------------------------------------------

// Of what fails for good the host hears here: nobody else may ever ask this log for anything.
Result<void> ReplicaWriter::answer(const Result<void>& result) const {
  if (result) return result;
  core_->tell_failure();
  return as_no_space(result.error());
}

bool ReplicaWriter::expects_plain_text() const noexcept {
  return !core_->options.cipher && !encoder_.lacks_cipher();
}

// Otherwise this replica would append plain text to an encrypted log when it leads.
Result<void> ReplicaWriter::note_encrypted_data() {
  VARVE_TRY(answer_state(manifest_->update([](Manifest& next) { next.encrypted = true; })));
  encoder_.note_missing_cipher();
  return {};
}

Result<void> ReplicaWriter::list_keys(std::span<const ReplicaEntry> entries) {
  for (const ReplicaEntry& entry : entries)
    if (entry.records > 0 && is_encrypted(entry.body, core_->options.codecs))
      VARVE_TRY(keys_->list(key_name_of_body(keys_->configured(), entry.body)));
  return {};
}

// An epoch has one leader, and so one cipher.
void ReplicaWriter::verify_keys_after(std::span<const ReplicaEntry> entries) {
  const auto last = std::find_if(entries.rbegin(), entries.rend(),
                                 [](const ReplicaEntry& entry) { return entry.records > 0; });
  if (last == entries.rend() || verified_epoch_ == last->epoch) return;
  verify_keys();
  verified_epoch_ = last->epoch;
}

// A replica stores what it cannot read, so that it still counts towards the majority.
void ReplicaWriter::verify_keys() {
  verified_epoch_.reset();
  if (keys_ != nullptr) (void)keys_->verify();
}

Result<void> ReplicaWriter::append(std::span<const ReplicaEntry> entries) {
  const auto has_cipher_text = [&](const ReplicaEntry& entry) {
    return entry.records > 0 && is_encrypted(entry.body, core_->options.codecs);
  };
  if (expects_plain_text() && std::ranges::any_of(entries, has_cipher_text))
    VARVE_TRY(note_encrypted_data());
  if (keys_ != nullptr) VARVE_TRY(answer_state(list_keys(entries)));
  const auto stored = appender_.append_entries(entries);
  auto appended = answer(stored);
  if (appended && keys_ != nullptr) verify_keys_after(entries);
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

Result<void> ReplicaWriter::sync() {
  const std::uint64_t index = end().index;
  VARVE_TRY(answer(appender_.flusher().sync()));
  state_->raise_synced_index(index);
  return {};
}

Result<void> ReplicaWriter::truncate(std::uint64_t index) {
  if (index < std::max(end().index, synced_index()))
    VARVE_TRY(answer_state(state_->lower_synced_index(index)));
  if (index >= end().index) {
    // A recovery accepts this end, so other records will get the offsets after it.
    state_->lower_high_watermark(end().offset.value);
    return {};
  }
  const std::lock_guard lock(request_mutex_);
  VARVE_TRY(answer(chores_.exclusively([&] {
    return appender_.change_end([&](bool& begun) { return truncate_after(index, begun); });
  })));
  verify_keys();
  tell_rewritten("conflict");
  return {};
}

Result<void> ReplicaWriter::restart(const ReplicaPoint& start) {
  VARVE_TRY(answer_state(state_->lower_synced_index(start.index)));
  const Offset committed_before = committed();
  std::vector<SegmentMeta> gone;
  {
    const std::lock_guard lock(request_mutex_);
    VARVE_TRY(answer(limit_requested_start(start.offset.value)));
    VARVE_TRY(answer(chores_.exclusively([&] {
      return appender_.change_end([&](bool& begun) { return begin_at(start, gone, begun); });
    })));
  }
  verify_keys();
  tell_rewritten("reset");
  tell_skipped(committed_before);
  tell_removed(gone);
  return {};
}

std::vector<SegmentMeta> ReplicaWriter::all_segments(const SegmentList& list) const {
  std::vector<SegmentMeta> segments = list.sealed.all();
  if (const SegmentMeta active = appender_.active_meta(); active.id != 0)
    segments.push_back(active);
  return segments;
}

void ReplicaWriter::tell_removed(const std::vector<SegmentMeta>& gone) const {
  core_->counters.removed.fetch_add(gone.size(), std::memory_order_relaxed);
  for (const SegmentMeta& meta : gone)
    core_->tell([&](Observer& watching) { watching.on_removed(meta.info()); });
}

// Has the manifest say where the log is to end, and makes it so.
Result<void> ReplicaWriter::cut(const std::function<void(Manifest&)>& change, bool& begun) {
  begun = true;  // also if it cannot even be said whether
  const auto mark = [&](Manifest& manifest) {
    manifest.clean = false;
    manifest.truncating = true;
    manifest.journal = {};  // its frames would bring back truncated entries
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
  VARVE_TRY_ASSIGN(const Segment held, reader_.find({index, {}}));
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
  VARVE_TRY_ASSIGN(SegmentState end, ReplicaReader::walk_to(*held.file(), last, index, *growing));
  // What would tell is damaged; the clock of what is taken back is no less.
  if (end.append_time_ms == no_time) end.append_time_ms = clock_ms;
  VARVE_TRY(check_end_keeps_checkpoint(*core_, {end.next_offset}));
  VARVE_TRY(limit_requested_start(end.next_offset));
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
  gone = all_segments(*core_->segments.list());
  auto draft = core_->segments.draft();
  end.next_offset = start.offset.value;
  end.next_sequence = start.index;
  end.append_time_ms = start.time.time_since_epoch().count();
  end.segment_id = end.segment_end = 0;
  const auto previous = core_->checkpoint.get();
  const auto checkpoint = previous && previous->offset == end.next_offset ? previous : std::nullopt;
  VARVE_TRY(cut(
      [&](Manifest& manifest) {
        manifest.checkpoint = checkpoint;
        manifest.segments.clear();
        manifest.prefix_sequence = manifest.prefix_offset = 0;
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
  {
    const auto checkpoint_waits = core_->checkpoint.set(checkpoint);
    marks.end.store(std::max(marks.end.load(), end.next_offset));
    marks.durable.store(std::max(marks.durable.load(), end.next_offset));
    marks.start.store(end.next_offset);
    core_->segments.publish(std::move(draft));
  }
  remove_replaced_checkpoint(*core_, previous);
  core_->segments.forget(gone);
  // Where others begin, all before is agreed on. Not before the list: who sees this looks there.
  commit(start.offset);
  return Appender::NewEnd{end, nullptr};
}

// ---- images ------------------------------------------------------------------------------------

Result<std::unique_ptr<ReplicaImage>> ReplicaWriter::image(const ReplicaPoint& end) const {
  return make_replica_image(core_, reader_, end);
}

Result<void> ReplicaWriter::receive_image(Bytes part) {
  auto received = [&]() -> Result<void> {
    VARVE_TRY_ASSIGN(const ImageHead head, parse_image_head(part));
    if (head.first) VARVE_TRY(begin_image());
    if (!receiver_) return Error(Errc::corrupt, "the first part of the image is missing");
    return receiver_->add(head, part);
  }();
  if (!received) discard_image();
  return answer(received);
}

Result<void> ReplicaWriter::begin_image() {
  discard_image();
  receiver_ = std::make_unique<ImageReceiver>(*core_, appender_.end().next_position);
  chores_.suspend_compaction();
  // A compacted segment may still have one of the temporary names that the image needs.
  return chores_.exclusively([&]() -> Result<void> {
    VARVE_TRY_ASSIGN(const Inventory inventory, take_inventory(*core_->storage));
    auto named = name_all_compacted(*core_->storage, manifest_->snapshot(), inventory);
    if (!named && !is_transient(named.error())) core_->fail(named.error());
    return named;
  });
}

std::optional<Offset> ReplicaWriter::received_image_start() const {
  if (!receiver_ || !receiver_->is_complete()) return std::nullopt;
  return Offset{receiver_->start_offset()};
}

void ReplicaWriter::discard_image() {
  if (!receiver_) return;
  // After a failure the manifest may list the files. Opening the log decides.
  if (!core_->failure.happened()) receiver_->remove_files();
  receiver_.reset();
  chores_.resume_compaction(false);
}

Result<void> ReplicaWriter::install_image() {
  const auto& host = core_->options.install_image;
  return host ? host([this] { return install_received(); }) : install_received();
}

Result<void> ReplicaWriter::install_received() {
  if (!receiver_ || !receiver_->is_complete() || receiver_->end().next_offset < committed().value)
    return Error(Errc::invalid_argument, "the image is incomplete, or lacks committed records");
  std::unique_lock no_snapshot(core_->replacing_files, std::try_to_lock);
  if (!no_snapshot)
    return Error(std::make_error_code(std::errc::device_or_resource_busy),
                 "a snapshot is in progress");
  if (expects_plain_text() && receiver_->has_encrypted_data()) VARVE_TRY(note_encrypted_data());
  for (const CipherKeyName key : receiver_->key_names()) VARVE_TRY(answer_state(keys_->list(key)));
  VARVE_TRY(answer_state(state_->lower_synced_index(receiver_->end().next_sequence)));
  std::vector<SegmentMeta> gone;
  const Offset committed_before = committed();
  std::unique_lock no_request(request_mutex_);
  const auto replaced = chores_.exclusively([&] {
    return appender_.change_end([&](bool& begun) { return replace_by_image(gone, begun); });
  });
  no_request.unlock();
  no_snapshot.unlock();
  VARVE_TRY(answer(replaced));
  state_->raise_synced_index(end().index);
  const auto received = receiver_->checkpoint();
  receiver_.reset();
  verify_keys();
  chores_.resume_compaction(true);
  tell_rewritten("image");
  if (received) core_->events.write(events::checkpoint_received, received->offset, received->bytes);
  tell_skipped(committed_before);
  tell_removed(gone);
  return {};
}

Result<Appender::NewEnd> ReplicaWriter::replace_by_image(std::vector<SegmentMeta>& gone,
                                                         bool& begun) {
  Watermarks& marks = core_->marks;
  const ImageHead& head = receiver_->head();
  const LogEnd end = receiver_->end();
  const std::vector<SegmentMeta> segments = receiver_->segments();
  const ImageStart own{marks.start.load(), core_->checkpoint.get()};
  const ImageStart next = choose_image_start(own, core_->checkpoint.is_damaged(),
                                             {receiver_->start_offset(), receiver_->checkpoint()},
                                             head.prefix.offset.value);
  const std::uint64_t start = next.start_offset;
  // The records that take the place of a checkpoint must stay.
  VARVE_TRY(limit_requested_start(own.checkpoint && !next.checkpoint ? 0 : committed().value));
  gone = all_segments(*core_->segments.list());
  auto draft = core_->segments.draft();
  draft.list->sealed = SegmentTable(segments);
  draft.list->active.reset();
  VARVE_TRY(cut(
      [&](Manifest& manifest) {
        manifest.segments = segments;
        for (const SegmentMeta& one : gone) manifest.dropped.push_back({one.id, one.base_offset});
        manifest.start_offset = start;
        manifest.checkpoint = next.checkpoint;
        manifest.next_offset = end.next_offset;
        manifest.next_sequence = end.next_sequence;
        manifest.next_position = end.next_position;
        manifest.append_time_ms = end.append_time_ms;
        manifest.cleaned_offset = 0;
        manifest.prefix_sequence = head.prefix.index;
        manifest.prefix_offset = head.prefix.offset.value;
        manifest.note_epoch(receiver_->epoch());
      },
      begun));
  {
    const auto checkpoint_waits = core_->checkpoint.set(next.checkpoint);
    // Readers must never see a start after the end, nor an offset that no listed segment has.
    marks.end.store(std::max(marks.end.load(), start));
    marks.durable.store(std::max(marks.durable.load(), start));
    marks.start.store(std::max(own.start_offset, start));
    core_->segments.publish(std::move(draft));
    marks.start.store(start);
    marks.end.store(end.next_offset);
    marks.durable.store(end.next_offset);
  }
  core_->segments.forget(gone);
  remove_replaced_checkpoint(*core_, own.checkpoint);
  VARVE_TRY(receiver_->name_files());
  const Manifest manifest = manifest_->snapshot();
  VARVE_TRY_ASSIGN(const auto removed, remove_dropped(*core_->storage, manifest, manifest.dropped));
  manifest_->forget_dropped(removed);
  commit({end.next_offset});
  return Appender::NewEnd{end, nullptr, Epoch{manifest.epoch()}};
}

// ---- damage ------------------------------------------------------------------------------------

Result<void> ReplicaWriter::repair(const ReplicaPoint& from,
                                   std::span<const ReplicaEntry> entries) {
  return answer(chores_.exclusively([&] { return repair_.write_over(from, entries); }));
}

std::optional<Offset> ReplicaWriter::take_damaged_offset() noexcept {
  const std::uint64_t end = core_->damaged_end.exchange(0, std::memory_order_relaxed);
  return end != 0 ? std::optional(Offset{end - 1}) : std::nullopt;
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

void ReplicaWriter::set_positions(std::span<const ReplicaPosition> positions) {
  const auto needed = positions_->set(positions);
  // A pass of retention that has found no position must end before the first release().
  if (core_->needed_entry.load() == 0) {
    const auto no_trim = core_->pins.lock();
  }
  core_->position_moved(needed ? Offset{*needed} : offset_max);
}

bool ReplicaWriter::awaits_release() const noexcept {
  return std::max(core_->requested_start.load(), chores_.expired_below()) >
         core_->needed_offset.load();
}

Result<void> ReplicaWriter::save(Bytes state) { return answer_state(state_->save(state)); }

Result<void> ReplicaWriter::answer_state(const Result<void>& written) {
  if (!written && !is_transient(written.error())) core_->fail(written.error());
  return answer(written);
}

}  // namespace varve::inline v0::detail
