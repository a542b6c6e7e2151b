// Chores: the maintenance that the application asks for, as opposed to what runs when it is due.
#include <algorithm>
#include <string>

#include "maintenance/chores.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"

namespace varve::inline v0::detail {

Result<Offset> Chores::roll() {
  if (core_.failure.happened()) return core_.failure.answer();
  if (const Filling filling = appender_.filling(); filling.segment)
    VARVE_TRY(roll_or_seal(*filling.segment));
  VARVE_TRY(record_rolled());
  appender_.wake_maintenance();
  const std::vector<SegmentMeta> sealed = structure_.sealed();
  return Offset{sealed.empty() ? core_.marks.start.load() : sealed.back().end_offset};
}

Result<void> Chores::reencrypt(const KeyUsage& usage) {
  if (const SegmentMeta active = appender_.active_meta();
      active.id != 0 && active.base_offset < usage.offsets.end.value)
    VARVE_TRY(roll());
  VARVE_TRY(record_rolled());
  return cleaner_.reencrypt(usage);
}

// A roll does not block appends for a sync, but needs disk space for the next segment.
Result<void> Chores::roll_or_seal(const SegmentWriter& segment) {
  {
    const std::lock_guard lock(structure_.mutex);
    auto rolled = appender_.roll_if_active(segment);
    if (rolled || rolled.error() != Errc::no_space) return rolled;
  }
  return seal_active();
}

Result<void> Chores::seal_active() {
  std::unique_lock lock(structure_.mutex);
  VARVE_TRY_ASSIGN(const TailEditor::Changes changes, TailEditor(structure_, named_pins_).seal());
  appender_.discard_spare();
  lock.unlock();
  for (const SegmentMeta& meta : changes.sealed) tell_sealed(meta);
  return {};
}

// Whether so much of the active segment is below `new_start` that deleting it is worth a new
// segment. The threshold keeps a log that is trimmed after every record from rolling each time.
// It is lower where space is short.
bool Chores::is_worth_sealing(Offset new_start) const {
  constexpr std::uint64_t worth_bytes = 1u << 20;
  constexpr std::uint64_t worth_bytes_min = 32u << 10;
  const Filling filling = appender_.filling();
  if (!filling.segment || new_start.value <= filling.segment->base_offset()) return false;
  const auto entry = filling.segment->index()->find(new_start);
  if (!entry) return false;
  if (entry->position >= worth_bytes) return true;
  const bool all = new_start.value >= core_.marks.end.load(std::memory_order_acquire);
  const std::uint64_t freed = all ? filling.end.value : entry->position;
  if (freed < worth_bytes_min) return false;
  const auto available = core_.storage->available_bytes();
  return available && freed >= *available / 32;
}

// Also deletes the active segment, which may be all that the log has on a small disk.
bool Chores::delete_consumed_now() {
  if (!core_.options.delete_consumed) return false;
  const std::uint64_t start = core_.marks.start.load(std::memory_order_acquire);
  const SegmentMeta active = appender_.active_meta();
  if (active.base_offset < active.end_offset && trimmer_.is_consumed(active.end_offset)) {
    const std::shared_lock end_stays(end_stays_, std::try_to_lock);
    if (end_stays) (void)seal_active();
  }
  trim_now();
  return core_.marks.start.load(std::memory_order_acquire) != start;
}

// For Log::watch_room and append_async, which do not try the append again themselves.
void Chores::look_for_disk_space(Deadline& next) {
  Room& room = core_.room;
  if (!room.is_disk_full()) return;
  // A later append has succeeded, so the refused one may have been given up.
  const std::uint64_t end = core_.marks.end.load();
  if (!room.await_disk(end)) return room.note_disk_free();
  const std::uint64_t wanted = room.disk_wanted();
  if (core_.replicated) {
    // Only an append finds out about the other replicas' disks, so the wait ends after a pause.
    constexpr std::uint64_t pausing = ~std::uint64_t{0};
    if (wanted == pausing) return room.note_disk_free();
    room.note_no_space(end, pausing);
    return be_called_in(next, Room::poll_interval);
  }
  const auto has_space = [&] {
    const auto reserved = appender_.reserve_append(wanted);
    return reserved || reserved.error() != Errc::no_space;  // the append reports other errors
  };
  if (!room.is_log_full() && (has_space() || (make_room() && has_space())))
    room.note_disk_free();
  else
    be_called_in(next, Room::poll_interval);
}

bool Chores::make_room() {
  const bool consumed = delete_consumed_now();
  const bool removed = trimmer_.remove_all() || consumed;
  const SegmentMeta active = appender_.active_meta();
  const std::uint64_t start = core_.marks.start.load(std::memory_order_acquire);
  const bool all_trimmed = active.base_offset < active.end_offset && active.end_offset <= start;
  const std::shared_lock end_stays(end_stays_, std::try_to_lock);
  return (all_trimmed && end_stays && seal_active() && trimmer_.trim_to(start)) || removed;
}

void Chores::trim_now() {
  Deadline ignored;
  (void)record_rolled();
  (void)trimmer_.trim_when_due(ignored);
  (void)trim_deferred(ignored);
  trimmer_.remove_all();
  if (core_.room.is_log_full() && core_.options.background == Background::manual &&
      !core_.replicated && !compacts_here())
    (void)compact_when_due(ignored, Pace::free);
}

Result<void> Chores::truncate_prefix(Offset new_start, Offset allowed) {
  const std::shared_lock end_stays(end_stays_);
  Watermarks& marks = core_.marks;
  const std::uint64_t end = marks.end.load(std::memory_order_acquire);
  if (new_start.value > end) {
    return range_error("cannot truncate the prefix up to offset " +
                           std::to_string(new_start.value) + ": the log ends at " +
                           std::to_string(end),
                       {{marks.start.load(std::memory_order_acquire)}, {end}});
  }
  VARVE_TRY(check_start_keeps_checkpoint(core_, new_start));
  const Offset start{marks.start.load(std::memory_order_acquire)};
  new_start = std::max(std::min(new_start, allowed), start);
  if (new_start == start && !is_worth_sealing(new_start) && !trimmer_.has_spent()) return {};
  VARVE_TRY(prepare_trim(new_start));
  auto trimmed = trimmer_.trim_to(new_start.value);
  if (trimmed || trimmed.error() != Errc::no_space) return trimmed;
  // The manifest may not list the active segment yet, and then only sealing finds its index.
  VARVE_TRY(seal_active());
  return trimmer_.trim_to(new_start.value);
}

// Makes the records below `new_start` durable, and their segments removable.
Result<void> Chores::prepare_trim(Offset new_start) {
  if (is_worth_sealing(new_start)) VARVE_TRY(seal_active());
  // A start above a torn-off end would make no sense after a crash.
  VARVE_TRY(appender_.flusher().wait_durable(new_start.value, std::nullopt));
  return store_in_any_room(*core_.storage, structure_.manifest->snapshot(),
                           [&] { return record_rolled(); });
}

// Continues a truncate_prefix or checkpoint that a pin or the replicator has held back.
Result<void> Chores::trim_deferred(Deadline& next) {
  if (!trimmer_.has_deferred()) return {};
  Result<void> trimmed;
  if (const std::shared_lock end_stays(end_stays_, std::try_to_lock); end_stays) {
    if (const auto start = trimmer_.deferred_start()) trimmed = prepare_trim({*start});
    if (trimmed) trimmed = trimmer_.trim_deferred();
  }
  // Nothing wakes this when the replicator releases entries or a Pin moves.
  if (trimmer_.has_deferred()) be_called_in(next, std::chrono::seconds(1));
  return trimmed;
}

// Runs `edit` while nothing else reads or changes the log's end.
Result<TailEditor::Changes> Chores::edit_tail(
    const std::function<Result<TailEditor::Changes>(TailEditor&)>& edit) {
  TailEditor::Changes changes;
  {
    const auto no_compaction = cleaner_.pause();
    const std::lock_guard no_snapshot(core_.replacing_files);
    const std::lock_guard end_moves(end_stays_);
    const auto no_retention = core_.pins.lock();
    const std::lock_guard lock(structure_.mutex);
    const auto no_removals = trimmer_.pause_removals();
    TailEditor editor(structure_, named_pins_);
    VARVE_TRY_ASSIGN(changes, edit(editor));
    if (!changes.edited) return changes;
    appender_.discard_spare();
    trimmer_.queue_removals();
  }
  trimmer_.remove_all();
  return changes;
}

void Chores::tell_edited(const TailEditor::Changes& changes) {
  for (const SegmentMeta& meta : changes.sealed) tell_sealed(meta);
  for (const SegmentMeta& meta : changes.removed)
    core_.tell([&](Observer& watching) { watching.on_removed(meta.info()); });
}

Result<void> Chores::truncate_suffix(Offset new_end) {
  VARVE_TRY_ASSIGN(const TailEditor::Changes changes,
                   edit_tail([&](TailEditor& editor) { return editor.truncate(new_end.value); }));
  if (!changes.edited) return {};
  core_.events.write(events::suffix_truncated, changes.old_end, new_end,
                     std::uint64_t{changes.removed.size()});
  tell_edited(changes);
  return {};
}

Result<NamedPin> Chores::pin(std::string_view name, Offset offset, const PinOptions& options) {
  const std::shared_lock end_stays(end_stays_);
  auto stored = named_pins_.set(name, offset, options);
  // A pin that a reader has created has no space in PINS yet, but can move in its own file.
  if (!stored && stored.error() == Errc::no_space && named_pins_.has_readers() &&
      core_.storage->stat(reader_pin_file(name)))
    stored = pin_as_reader(core_, name, offset, core_.known_epoch(), options);
  if (stored) core_.position_moved(offset);
  return stored;
}

Result<void> Chores::unpin(std::string_view name) {
  VARVE_TRY(named_pins_.remove(name));
  core_.position_moved();
  return {};
}

}  // namespace varve::inline v0::detail
