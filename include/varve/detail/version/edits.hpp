// The changes of a log's structure, each as a function from a version to an edit. None does I/O.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "varve/detail/version/version_edit.hpp"

namespace varve::inline v0::detail {

// The end of a log whose appends are paused. All of it is durable.
struct PausedEnd {
  LogEnd end{};
  std::uint32_t epoch = 0;
  std::optional<RolledSegment> active{};  // as it would be if it were sealed now

  // The segments that the manifest does not list as sealed.
  std::vector<RolledSegment> unrecorded(const LogVersion& version) const {
    std::vector<RolledSegment> all = version.rolled;
    if (active) all.push_back(*active);
    return all;
  }
  std::vector<SegmentMeta> all_segments(const LogVersion& version) const {
    std::vector<SegmentMeta> all = version.segments->sealed.all();
    if (active) all.push_back(active->meta);
    return all;
  }
};

inline LogEnd end_after(const SegmentMeta& last, std::int64_t append_time_ms) noexcept {
  return {last.end_offset, last.end_sequence, last.next_position(),
          append_time_ms,  last.named_id(),   last.named_end()};
}

// Seals the first `count` rolled segments, which are durable. `next` is the one after them.
inline VersionEdit seal_rolled_edit(const LogVersion& version, std::size_t count,
                                    const SegmentMeta& next, std::int64_t append_time_ms) {
  VersionEdit edit;
  edit.sealed.assign(version.rolled.begin(),
                     version.rolled.begin() + static_cast<std::ptrdiff_t>(count));
  edit.end = end_after(edit.sealed.back().meta, append_time_ms);
  edit.tail = next;
  return edit;
}

// Moves the start up to `start`, and removes the segments that then hold no record. Neither goes
// beyond `limit`.
inline VersionEdit trim_edit(const LogVersion& version, std::uint64_t start, std::uint64_t limit) {
  VersionEdit edit;
  edit.start = std::max(std::min(start, limit), version.facts->start_offset);
  edit.removed = version.recorded();
  std::erase_if(edit.removed, [&](const SegmentMeta& one) {
    return one.end_offset > std::min(*edit.start, limit);
  });
  return edit;
}

// Puts a rewritten segment in the place of those that it was made from.
inline VersionEdit rewrite_edit(const LogVersion& version, const SegmentMeta& made,
                                std::vector<SegmentMeta> originals) {
  VersionEdit edit;
  edit.added = {made};
  edit.replaced = std::move(originals);
  if (version.facts->replicated && made.end_sequence > version.facts->prefix_sequence)
    edit.prefix = {made.end_sequence, made.end_offset};
  return edit;
}

// Keeps the first `count` segments, seals them, and removes the others.
inline VersionEdit keep_segments_edit(const LogVersion& version, const PausedEnd& paused,
                                      std::size_t count) {
  VersionEdit edit;
  const std::vector<SegmentMeta> all = paused.all_segments(version);
  edit.removed.assign(all.begin() + static_cast<std::ptrdiff_t>(count), all.end());
  edit.sealed = paused.unrecorded(version);
  edit.sealed.resize(edit.sealed.size() - std::min(edit.sealed.size(), edit.removed.size()));
  edit.end = paused.end;
  edit.end->segment_id = edit.end->segment_end = 0;
  if (count > 0) edit.end = end_after(all[count - 1], paused.end.append_time_ms);
  edit.moves_end = true;
  return edit;
}

// Seals every segment. The next append starts a new one.
inline VersionEdit seal_all_edit(const LogVersion& version, const PausedEnd& paused) {
  VersionEdit edit = keep_segments_edit(version, paused, paused.all_segments(version).size());
  edit.epoch = paused.epoch;
  return edit;
}

// Removes the records from `new_end` on, and begins a new epoch. If that offset is inside a
// segment, `kept` has the records of that segment below it: that segment with an earlier end, a new
// file, or both in that order.
inline VersionEdit truncate_edit(const LogVersion& version, const PausedEnd& paused,
                                 std::uint64_t new_end, std::vector<SegmentMeta> kept) {
  const std::vector<SegmentMeta> all = paused.all_segments(version);
  const auto whole = std::count_if(all.begin(), all.end(), [&](const SegmentMeta& one) {
    return one.end_offset <= new_end && new_end != version.facts->start_offset;
  });
  VersionEdit edit = keep_segments_edit(version, paused, static_cast<std::size_t>(whole));
  edit.end->next_offset = new_end;
  if (!all.empty() && all.front().base_offset == new_end)
    edit.end->next_sequence = all.front().base_sequence;
  edit.epoch = paused.epoch + 1;
  if (!kept.empty()) {
    if (kept.front().id != edit.removed.front().id) edit.replaced = {edit.removed.front()};
    edit.removed.erase(edit.removed.begin());
    edit.end = end_after(kept.back(), paused.end.append_time_ms);
    edit.added = std::move(kept);
  }
  return edit;
}

// Removes all records, and continues at `start` with that checkpoint.
inline VersionEdit skip_edit(const LogVersion& version, const PausedEnd& paused,
                             std::uint64_t start, const std::optional<CheckpointMeta>& checkpoint) {
  VersionEdit edit = keep_segments_edit(version, paused, 0);
  edit.start = edit.end->next_offset = start;
  // Sequence 0 says that the log begins where it was created; see replay_start().
  edit.end->next_sequence = std::max<std::uint64_t>(edit.end->next_sequence, 1);
  edit.checkpoint.emplace(checkpoint);
  return edit;
}

// Removes all records, and begins a new epoch at `start`, which may have been used before.
inline VersionEdit restart_edit(const LogVersion& version, const PausedEnd& paused,
                                std::uint64_t start) {
  VersionEdit edit = skip_edit(version, paused, start, version.facts->checkpoint);
  edit.epoch = paused.epoch + 1;
  edit.keeps_epoch = true;
  return edit;
}

// Cuts a replica inside the segment `last`, in which it then continues.
inline VersionEdit cut_edit(const LogVersion& version, const PausedEnd& paused,
                            ReopenedSegment last) {
  const std::vector<SegmentMeta> all = paused.all_segments(version);
  const auto before = std::find_if(all.begin(), all.end(),
                                   [&](const SegmentMeta& one) { return one.id == last.meta.id; });
  VersionEdit edit =
      keep_segments_edit(version, paused, static_cast<std::size_t>(before - all.begin()));
  edit.replaced.assign(before + 1, all.end());  // their records were never committed
  edit.removed.clear();
  edit.end = end_after(last.meta, last.end.append_time_ms);
  last.old_end = {before->end_position};
  edit.reopened = std::move(last);
  edit.cuts_files = true;
  return edit;
}

// Replaces all of a replica by `segments`, which may be none, and continues at `end`.
inline VersionEdit reset_edit(const LogVersion& version, const PausedEnd& paused,
                              std::uint64_t start, const std::optional<CheckpointMeta>& checkpoint,
                              std::vector<SegmentMeta> segments, const LogEnd& end) {
  VersionEdit edit = skip_edit(version, paused, start, checkpoint);
  edit.added = std::move(segments);
  edit.end = end;
  edit.prefix = PrefixEnd{};
  edit.cuts_files = true;
  return edit;
}

// Marks the log as closed at `end`. No segment is rolled. `is_blank`: `active` has no frame.
inline VersionEdit close_edit(const LogEnd& end, const std::optional<SegmentMeta>& active,
                              bool is_blank) {
  VersionEdit edit;
  edit.clean = true;
  edit.end = end;
  if (active && is_blank) {  // a later segment will need its name
    edit.replaced = {*active};
    edit.end->next_position = active->base_position;
  } else {
    edit.tail = active;
  }
  return edit;
}

}  // namespace varve::inline v0::detail
