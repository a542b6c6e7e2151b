// LogEditor: the changes that move the end of a log or empty it. Their commits leave it without an
// active segment, as recovery does.
#include "maintenance/log_editor.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "maintenance/commit_run.hpp"
#include "maintenance/segment_prefix.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"
#include "varve/detail/store/spare_file.hpp"
#include "varve/detail/version/edits.hpp"

namespace varve::inline v0::detail {
namespace {

// A checkpoint beyond the end drops all records, so it cannot wait for pins as others do.
Result<void> check_nothing_pinned(LogCore& core, const NamedPins& pins, Offset checkpoint) {
  const std::uint64_t end = core.marks.end.load();
  if (core.marks.start.load() == end) return {};
  auto hold = core.pins.lowest(Deletion::checkpoint);
  if (!hold || hold->offset >= end) {
    VARVE_TRY_ASSIGN(hold, pins.lowest(core.clock.read(), end));
  }
  if (!hold || hold->offset >= end) return {};
  return Error(Errc::invalid_argument,
               "cannot store a checkpoint at offset " + std::to_string(checkpoint.value) +
                   ": the log ends at " + std::to_string(end) +
                   ", and a checkpoint beyond the end drops all records, but " +
                   holder_name(*hold) + " holds those from offset " + std::to_string(hold->offset) +
                   "; choose an offset up to the end, or remove that reader or pin first");
}

// Returns what stays of the segment that contains `new_end`: nothing if there is no such segment, or
// if no record stays. With Copying::nothing, it raises `new_end` to where the log can end.
Result<SegmentPrefix> prepare_prefix(VersionSet& versions, const PausedEnd& paused,
                                     std::uint64_t& new_end, Copying copying) {
  LogCore& core = versions.core;
  const auto version = versions.current();
  const std::vector<SegmentMeta> all = paused.all_segments(*version);
  const auto segment = std::ranges::find_if(all, [&](const SegmentMeta& one) {
    return one.base_offset < new_end && new_end < one.end_offset;
  });
  if (segment == all.end() || new_end == core.marks.start.load()) return SegmentPrefix();
  VARVE_TRY(free_scratch_name(versions, *segment));
  std::optional<Index> index;
  for (const RolledSegment& one : paused.unrecorded(*version))
    if (one.meta.id == segment->id) index = Index(one.writer->index());
  VARVE_TRY_ASSIGN(SegmentPrefix prefix, keep_segment_prefix(core, *segment, index, new_end,
                                                             paused.end.append_time_ms, copying));
  if (copying == Copying::nothing)
    new_end = prefix.shortened ? prefix.shortened->meta.end_offset : segment->end_offset;
  if (prefix.copy) VARVE_TRY(versions.sync_names());
  return prefix;
}

// Frees enough for the copy of a batch. Indexes can be rebuilt, but that takes time, so a large log
// keeps the others. Returns whether there were any.
bool remove_some_indexes(StorageBackend& storage) {
  constexpr std::uint64_t enough_bytes = 4U << 20U;
  std::uint64_t freed = 0;
  for (const std::string& name : list_indexes(storage)) {
    const auto status = storage.stat(name);
    if (status && storage.remove(name)) freed += whole_pages(status->size);
    if (freed >= enough_bytes) break;
  }
  return freed != 0;
}

}  // namespace

Result<void> LogEditor::EndChange::commit(const VersionEdit& edit,
                                          const std::function<Result<void>()>& then) {
  VARVE_TRY_ASSIGN(changes, pause.commit(edit));
  // Such offsets may have had other records. A replica's readers have seen none of them.
  const Offset end{edit.end->next_offset};
  const bool reuses_offsets = !log.core.replicated && edit.epoch > pause.end().epoch;
  if (reuses_offsets) log.core.pins.lower_to(end.value);
  return log.versions.complete([&]() -> Result<void> {
    if (edit.checkpoint)
      (void)guarded([&] { log.core.reserve.release(version->facts->checkpoint); });
    if (!edit.cuts_files) VARVE_TRY(log.versions.remove_truncated());
    if (then) VARVE_TRY(then());
    return reuses_offsets ? log.pins.lower_to(end, lock) : Result<void>();
  });
}

Result<std::optional<Changes>> LogEditor::change_end(const MutexLock& lock,
                                                     const ChangeEnd& change) {
  std::optional<Changes> changes;
  VARVE_TRY(appender.paused(lock, [&](Appender::Pause& pause) {
    EndChange end{*this, pause, lock};
    auto changed = change(end);
    changes = std::move(end.changes);
    return changed;
  }));
  return changes;
}

// The same while nothing else uses the log's files.
Result<std::optional<Changes>> LogEditor::change_end(const ChangeEnd& change) {
  std::optional<Changes> changes;
  {
    const MutexLock no_compaction(versions.locks.compaction, core.compactions_waiting);
    const MutexLock lock(versions.locks.change);
    const MutexLock no_removal(versions.locks.removal);
    VARVE_TRY_ASSIGN(changes, change_end(lock, change));
    if (!changes) return changes;
    appender.discard_spare();
  }
  reclaimer.remove_dropped();
  reclaimer.hand_over();
  return changes;
}

Result<void> LogEditor::truncate_prefix(Offset new_start) {
  VARVE_TRY(trimmer.truncate_prefix(new_start));
  return reclaimer.finish_trim();
}

Result<void> LogEditor::truncate_suffix(Offset new_end, Copying copying) {
  // Salvage takes an earlier tail for records once the segment after it is gone.
  if (new_end.value < core.marks.end.load() && !core.failure.happened())
    (void)reclaimer.erase_tails(new_end.value);
  bool has_new_name = false;
  const auto truncate = [&](EndChange& change) -> Result<void> {
    const PausedEnd& paused = change.pause.end();
    VARVE_TRY(check_new_end(core, new_end.value));
    VARVE_TRY_ASSIGN(const SegmentPrefix prefix,
                     prepare_prefix(versions, paused, new_end.value, copying));
    if (new_end.value == paused.end.next_offset) return {};
    has_new_name = prefix.has_new_file;
    const VersionEdit edit =
        truncate_edit(*change.version, paused, new_end.value, prefix.segments());
    auto committed = change.commit(edit, [&]() -> Result<void> {
      if (prefix.copy) VARVE_TRY(put_in_place(versions, *prefix.copy));
      sealer.finish(paused.unrecorded(*change.version), *change.changes);
      return prefix.shortened ? finish_shortened(core, prefix) : Result<void>();
    });
    if (!committed && !core.failure.happened())
      if (const auto scratch = prefix.scratch_name()) (void)core.storage->remove(*scratch);
    return committed;
  };
  VARVE_TRY_ASSIGN(const auto changes, change_end(truncate));
  if (!changes) return {};
  const auto secured = versions.complete([&] { return secure_end(new_end.value, has_new_name); });
  core.events.write(events::suffix_truncated, changes->old_end, new_end,
                    std::uint64_t{changes->removed.size()});
  sealer.report(*changes);
  return secured;
}

Result<bool> LogEditor::truncate_and_erase(Offset new_end) {
  auto truncated = truncate_suffix(new_end);
  if (!truncated && truncated.error() == Errc::no_space && !core.failure.happened()) {
    VARVE_TRY(truncate_suffix(new_end, Copying::nothing));
    (void)reclaimer.erase_all();
    truncated = truncate_suffix(new_end, Copying::last_frame);
    const auto lacks_space = [&] { return !truncated && truncated.error() == Errc::no_space; };
    if (lacks_space() && core.reserve.give_up())
      truncated = truncate_suffix(new_end, Copying::last_frame);
    if (lacks_space() && remove_some_indexes(*core.storage))
      truncated = truncate_suffix(new_end, Copying::last_frame);
    if (lacks_space())
      return advised(without_advice(truncated.error()),
                     "; the log ends at " + std::to_string(core.marks.end.load()) +
                         " now, and splitting its last batch takes a little disk space: free "
                         "some, and then truncate from offset " +
                         std::to_string(new_end.value) + ", not by a count from the end");
  }
  if (!truncated) return truncated.error();
  const auto erased = reclaimer.erase_all();
  if (!erased && erased.error() != Errc::no_space) return erased.error();
  return erased.has_value();
}

// Makes the new end durable without the manifest too, because salvage would take a tail for records.
// The next segment's first frame names the end before a tail. A file without a tail needs only its
// name, and shares that sync with the next segment, which the next append would have to begin anyway.
Result<void> LogEditor::secure_end(std::uint64_t end_offset, bool has_new_name) {
  const bool has_tail = core.space.has_tail_at(end_offset);
  if (!has_tail && !has_new_name) return {};
  bool has_next = false;
  (void)guarded([&] { has_next = appender.reserve_append(0).has_value(); });
  if (has_tail) {
    if (has_next) VARVE_TRY(appender.flusher().sync_files());
    if (!has_next) (void)guarded([&] { (void)reclaimer.erase_tails(end_offset); });
    return core.failure.happened() ? core.failure.answer() : Result<void>();
  }
  if (!has_next) return versions.sync_names();
  VARVE_TRY_ASSIGN(const auto synced, appender.flusher().sync_rolled());
  appender.flusher().tell(synced);
  return {};
}

// Removes all records and continues at `new_start`. Returns false, and changes nothing, if the log
// reaches that offset.
Result<bool> LogEditor::skip_beyond_end(Offset new_start,
                                        const std::optional<CheckpointMeta>& checkpoint,
                                        const PrefixTrimmer::Check& check) {
  if (core.replicated || new_start.value <= core.marks.end.load()) return false;
  const auto restart = [&](EndChange& change) -> Result<void> {
    versions.locks.change.assume_held();
    VARVE_TRY(check());
    if (new_start.value <= change.pause.end().end.next_offset) return {};
    const StructureLocks::Deleting deleting(versions.locks);
    VARVE_TRY_ASSIGN(const TrimPass pass, pins.begin_trim());
    if (checkpoint) {
      VARVE_TRY(check_checkpoint_keeps(core, new_start, {checkpoint->trim_offset}));
      VARVE_TRY(check_nothing_pinned(core, pins, new_start));
    }
    return change.commit(
        skip_edit(*change.version, change.pause.end(), new_start.value, checkpoint));
  };
  VARVE_TRY_ASSIGN(const auto changes, change_end(restart));
  if (!changes) return false;
  core.events.write(events::records_forgotten, checkpoint ? "checkpoint" : "skip_to",
                    changes->old_start, new_start, std::uint64_t{changes->removed.size()});
  sealer.report(*changes);
  return true;
}

// Other replicated logs may have state of their own in entries without records.
Result<void> LogEditor::drop_commits(Deadline& next) {
  if (!core.replica_positions) return {};
  const auto list = core.current.list();
  const bool is_due = list->sealed.empty() && bytes_without_records(core, *list) != 0 &&
                      core.replica_positions->lowest();
  has_only_commits_ = is_due;
  if (!is_due) return {};
  be_called_in(next, Room::poll_interval);  // nothing wakes this when entries are released
  const auto is_unneeded = [&](const LogEnd& end) {
    return end.next_offset == core.marks.start.load() &&
           end.next_sequence <= core.needed_entry.load();
  };
  if (!is_unneeded(appender.end())) return {};
  const auto drop = [&](EndChange& change) -> Result<void> {
    if (!is_unneeded(change.pause.end().end)) return {};
    VersionEdit edit = keep_segments_edit(*change.version, change.pause.end(), 0);
    edit.epoch = change.pause.end().epoch;
    return change.commit(edit);
  };
  VARVE_TRY_ASSIGN(const auto changes, change_end(drop));
  if (changes) sealer.report(*changes);
  return {};
}

Result<void> LogEditor::skip_to(Offset new_start) {
  const auto check = [&] { return check_start_keeps_checkpoint(core, new_start); };
  VARVE_TRY_ASSIGN(const bool restarted, skip_beyond_end(new_start, std::nullopt, check));
  return restarted ? Result<void>() : truncate_prefix(new_start);
}

// The offsets from there on may have had records, so it needs the steps of a suffix truncation.
Result<void> LogEditor::restart_at(Offset offset) {
  const auto reset = [&](EndChange& change) -> Result<void> {
    VARVE_TRY(check_start_keeps_checkpoint(core, offset));
    VARVE_TRY(check_end_keeps_checkpoint(core, offset));
    return change.commit(restart_edit(*change.version, change.pause.end(), offset.value));
  };
  VARVE_TRY_ASSIGN(const auto changed, change_end(reset));
  const Changes& changes = *changed;
  const std::uint64_t removed = changes.removed.size();
  if (offset.value < changes.old_end)
    core.events.write(events::suffix_truncated, changes.old_end, offset, removed);
  if (offset.value > changes.old_start)
    core.events.write(events::records_forgotten, "restart_at", changes.old_start, offset, removed);
  sealer.report(changes);
  return {};
}

Result<void> LogEditor::store_checkpoint(const CheckpointMeta& checkpoint,
                                         const PrefixTrimmer::Check& check) {
  {
    // The manifest must not list a name that a power loss could remove.
    const MutexLock lock(versions.locks.change);
    if (versions.is_retired()) return Errc::closed;
    VARVE_TRY(versions.sync_names());
  }
  VARVE_TRY_ASSIGN(const bool restarted, skip_beyond_end({checkpoint.offset}, checkpoint, check));
  if (restarted) return {};
  VARVE_TRY(trimmer.replace_checkpoint(checkpoint, check));
  (void)reclaimer.finish_trim();  // the checkpoint counts; the background erases what is left
  return {};
}

}  // namespace varve::inline v0::detail
