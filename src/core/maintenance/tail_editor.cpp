#include "maintenance/tail_editor.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "maintenance/segment_prefix.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/state/checkpoint_rules.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

Result<TailEditor::Changes> TailEditor::seal() {
  Changes changes;
  const auto change = [&](Tail& tail) -> Result<void> {
    if (tail.unrecorded.empty()) return {};
    const SegmentMeta& last = tail.unrecorded.back().meta;
    if (last.end_offset == last.base_offset) return {};
    const std::vector<SegmentMeta> segments = all_segments(tail);
    VARVE_TRY(commit(segments, {}, tail));
    publish(segments);
    finish_sealing(tail, changes);
    core_.counters.rolled.add(1);
    return {};
  };
  VARVE_TRY(structure_.appender.replace_tail(change));
  return changes;
}

Result<TailEditor::Changes> TailEditor::truncate(std::uint64_t new_end) {
  Changes changes;
  const auto change = [&](Tail& tail) -> Result<void> {
    VARVE_TRY(check_new_end(new_end, tail));
    changes.old_end = tail.end.next_offset;
    changes.edited = new_end != changes.old_end;
    return changes.edited ? truncate(new_end, tail, changes) : Result<void>();
  };
  VARVE_TRY(structure_.appender.replace_tail(change));
  return changes;
}

Result<TailEditor::Changes> TailEditor::restart(std::uint64_t new_start,
                                                const std::optional<CheckpointMeta>& checkpoint) {
  Changes changes;
  Watermarks& marks = core_.marks;
  const auto previous = core_.checkpoint.get();
  const auto change = [&](Tail& tail) -> Result<void> {
    changes.old_start = marks.start.load(std::memory_order_acquire);
    changes.old_end = tail.end.next_offset;
    changes.edited = new_start > changes.old_end;
    if (!changes.edited) return {};
    if (checkpoint)
      VARVE_TRY(check_checkpoint_keeps(core_, {new_start}, {checkpoint->trim_offset}));
    changes.removed = all_segments(tail);
    tail.end.next_offset = new_start;
    VARVE_TRY(commit({}, changes.removed, tail, [&](Manifest& manifest) {
      manifest.start_offset = new_start;
      manifest.forget_epochs();
      manifest.checkpoint = checkpoint;
    }));
    {
      // A reader that sees only the new end would take the missing records for damage.
      const auto readers_wait = core_.truncations.add(new_start);
      const auto checkpoint_waits = core_.checkpoint.set(checkpoint);
      marks.end.store(new_start, std::memory_order_release);
      marks.durable.store(new_start, std::memory_order_release);
      marks.start.store(new_start, std::memory_order_release);
      publish({});
    }
    core_.segments.forget(changes.removed);
    core_.counters.removed.fetch_add(changes.removed.size(), std::memory_order_relaxed);
    return {};
  };
  VARVE_TRY(structure_.appender.replace_tail(change));
  remove_replaced_checkpoint(core_, previous);
  return changes;
}

std::vector<SegmentMeta> TailEditor::all_segments(const Tail& tail) const {
  std::vector<SegmentMeta> segments = structure_.sealed();
  for (const RolledSegment& one : tail.unrecorded) segments.push_back(one.meta);
  return segments;
}

Result<void> TailEditor::check_new_end(std::uint64_t new_end, const Tail& tail) const {
  const std::uint64_t start = core_.marks.start.load(std::memory_order_acquire);
  const std::string cannot = "cannot truncate at offset " + std::to_string(new_end);
  if (new_end < start || new_end > tail.end.next_offset)
    return range_error(cannot + "; choose one from " + std::to_string(start) + " to " +
                           std::to_string(tail.end.next_offset),
                       {{start}, {tail.end.next_offset}});
  VARVE_TRY(check_end_keeps_checkpoint(core_, {new_end}));
  const std::uint64_t cleaned = core_.cleaned.load();
  if (new_end < cleaned && new_end > start)
    return Error(Errc::invalid_argument,
                 cannot + ": compaction may have deleted older values of the keys below offset " +
                     std::to_string(cleaned) + "; truncate at or above that offset");
  return {};
}

Result<void> TailEditor::truncate(std::uint64_t new_end, Tail& tail, Changes& changes) {
  std::vector<SegmentMeta> kept = all_segments(tail);
  const bool keeps_none = new_end == core_.marks.start.load(std::memory_order_acquire);
  const auto first_removed = std::find_if(kept.begin(), kept.end(), [&](const SegmentMeta& meta) {
    return keeps_none || meta.base_offset >= new_end;
  });
  changes.removed.assign(first_removed, kept.end());
  kept.erase(first_removed, kept.end());
  std::vector<SegmentMeta> dropped = changes.removed;
  std::optional<Rewritten> copy;
  if (!kept.empty() && kept.back().end_offset > new_end) {
    VARVE_TRY_ASSIGN(copy, shorten(kept.back(), new_end, tail));
    dropped.push_back(std::exchange(kept.back(), copy->meta));
  }
  tail.end.next_offset = new_end;
  ++tail.epoch;
  if (auto committed = commit(kept, dropped, tail); !committed) {
    if (copy && !core_.failure.happened())
      (void)core_.storage->remove(compact_name({copy->meta.base_offset}));
    return committed;
  }
  {
    const auto readers_wait = core_.truncations.add(new_end);
    core_.marks.durable.store(new_end, std::memory_order_release);
    core_.marks.end.store(new_end, std::memory_order_release);
    publish(kept);
  }
  core_.writer_epoch.store(tail.epoch);
  core_.cleaned.store(std::min(core_.cleaned.load(), new_end));
  core_.segments.forget(dropped);
  core_.counters.removed.fetch_add(changes.removed.size(), std::memory_order_relaxed);
  core_.pins.lower_to(new_end);
  VARVE_TRY(remove_truncated(copy, new_end));
  finish_sealing(tail, changes);
  return pins_.lower_to({new_end});
}

Result<Rewritten> TailEditor::shorten(const SegmentMeta& segment, std::uint64_t new_end,
                                      const Tail& tail) {
  const std::string scratch = compact_name({segment.base_offset});
  if (segment.is_compacted()) {  // it may still have the name that the copy needs
    VARVE_TRY(take_name(*core_.storage, scratch, core_.log, segment));
    VARVE_TRY(structure_.sync_names());
  }
  auto copy = copy_segment_prefix(core_, segment, new_end, tail.end.append_time_ms);
  if (!copy) {
    (void)core_.storage->remove(scratch);
    return copy;
  }
  VARVE_TRY(structure_.sync_names());
  return copy;
}

// Stores a manifest in which the log consists of `kept` and ends at tail.end.next_offset.
Result<void> TailEditor::commit(const std::vector<SegmentMeta>& kept,
                                const std::vector<SegmentMeta>& dropped, Tail& tail,
                                const std::function<void(Manifest&)>& also) {
  LogEnd& end = tail.end;
  end.segment_id = end.segment_end = 0;
  if (!kept.empty()) {
    const SegmentMeta& last = kept.back();
    end = {last.end_offset,    last.end_sequence, last.next_position(),
           end.append_time_ms, last.named_id(),   last.named_end()};
  }
  const auto change = [&](Manifest& manifest) {
    manifest.segments = kept;
    for (const SegmentMeta& one : dropped) manifest.dropped.push_back({one.id, one.base_offset});
    for (const RolledSegment& one : tail.unrecorded)
      manifest.next_segment_id = next_id_after(manifest.next_segment_id, one.meta.id);
    manifest.next_offset = end.next_offset;
    manifest.next_sequence = end.next_sequence;
    manifest.next_position = end.next_position;
    manifest.append_time_ms = end.append_time_ms;
    manifest.cleaned_offset = std::min(manifest.cleaned_offset, end.next_offset);
    if (manifest.replicated) {
      manifest.note_epoch(tail.epoch);
    } else if (tail.epoch != manifest.epoch()) {
      std::erase_if(manifest.epochs,
                    [&](const EpochStart& one) { return one.offset >= end.next_offset; });
      manifest.begin_epoch(tail.epoch, end.next_offset);
    }
    if (also) also(manifest);
  };
  Manifest next = structure_.manifest->snapshot();
  change(next);  // lists every segment whose index can be deleted to make space
  VARVE_TRY(
      store_in_any_room(*core_.storage, next, [&] { return structure_.change_manifest(change); }));
  tail.replaced = true;
  return {};
}

void TailEditor::publish(const std::vector<SegmentMeta>& segments) {
  auto draft = core_.segments.draft();
  draft.list->sealed = SegmentTable(segments);
  draft.list->active.reset();
  core_.segments.publish(std::move(draft));
}

// New segments reuse the file names from `new_end` on, so these files must go before any append.
Result<void> TailEditor::remove_truncated(const std::optional<Rewritten>& copy,
                                          std::uint64_t new_end) {
  Manifest manifest = structure_.manifest->snapshot();
  std::vector<DroppedSegment> in_the_way = manifest.dropped;
  std::erase_if(in_the_way, [&](const DroppedSegment& one) { return one.base_offset < new_end; });
  VARVE_TRY(remove_in_the_way(*core_.storage, manifest, new_end));
  structure_.manifest->forget_dropped(in_the_way);
  return copy ? structure_.put_in_place(*copy) : Result<void>();
}

// Releases the preallocated space and writes the indexes of the newly sealed segments.
void TailEditor::finish_sealing(const Tail& tail, Changes& changes) {
  for (const auto& [meta, writer] : tail.unrecorded) {
    writer->release_rest();
    const bool kept = meta.base_offset < meta.end_offset && meta.end_offset <= tail.end.next_offset;
    if (!kept || tail.end.segment_id == 0) continue;
    (void)store_index(*core_.storage, *writer->index(), {meta.base_offset},
                      {core_.log, meta.id, meta.end_position});
    changes.sealed.push_back(meta);
  }
}

}  // namespace varve::inline v0::detail
