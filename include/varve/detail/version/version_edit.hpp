// VersionEdit: a change of a log's structure as plain data, and the version that results from it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/state/log_version.hpp"

namespace varve::inline v0::detail {

// Changes no record's fate, so it may run beside other changes. What is unset stays as it is.
struct FactsEdit {
  // The log ends where the manifest says, so opening scans nothing. Only closing makes that true;
  // an edit before the first append may keep it.
  bool clean = false;
  std::optional<bool> encrypted{};
  std::optional<bool> replicated{};
  std::optional<bool> has_values{};
  std::optional<bool> has_pins{};
  std::optional<JournalMark> journal{};
  // The entry for the segment after the sealed ones. It loses to that of a later segment.
  std::optional<SegmentMeta> tail{};
};

// Where a replica's compacted prefix ends.
struct PrefixEnd {
  std::uint64_t sequence = 0;
  std::uint64_t offset = 0;
};

// The segment in which a replica continues after a truncation, and its state at the new end.
struct ReopenedSegment {
  SegmentMeta meta{};
  SegmentState end{};
  std::shared_ptr<GrowingIndex> index{};
  std::shared_ptr<SegmentWriter> writer{};  // null unless it is the active segment
  std::optional<Position> old_end{};
};

struct VersionEdit : FactsEdit {
  std::vector<RolledSegment> sealed{};  // the oldest rolled ones, and perhaps the active one
  // Complete files, written by compaction or received. One with a listed id shortens that segment.
  std::vector<SegmentMeta> added{};
  // Both kinds are dropped. Observers hear only of the removed ones.
  std::vector<SegmentMeta> removed{};
  std::vector<SegmentMeta> replaced{};

  std::optional<std::uint64_t> start{};
  std::optional<LogEnd> end{};  // what follows the manifest's last sealed segment
  std::optional<std::uint32_t> epoch{};
  std::optional<std::optional<CheckpointMeta>> checkpoint{};
  std::optional<std::uint64_t> cleaned_offset{};
  std::optional<std::int64_t> expiry_pass_ms{};
  std::uint64_t compared_offset = 0;  // raises that of the manifest
  std::optional<PrefixEnd> prefix{};

  // Appends are paused, and continue at `end`. Every rolled or active segment is sealed, dropped
  // or reopened.
  bool moves_end = false;
  // A replica's files are cut to that end; see manifest/truncate_suffix.hpp.
  bool cuts_files = false;
  std::optional<ReopenedSegment> reopened{};

  // The epoch before the one at the start stays, because readers' pins may refer to it.
  bool keeps_epoch = false;
  // With keeps_epoch: this many of the latest epochs stay, even if the start has passed them.
  std::size_t epochs_min = 1;
  // It was planned without the change lock, when there had been this many suffix truncations.
  std::optional<std::uint64_t> truncations{};
};

inline bool has_segment(const std::vector<SegmentMeta>& segments, std::uint64_t id) noexcept {
  return std::any_of(segments.begin(), segments.end(),
                     [&](const SegmentMeta& one) { return one.id == id; });
}

inline void apply_epochs(ManifestFacts& facts, const VersionEdit& edit) {
  std::vector<EpochStart>& epochs = facts.epochs;
  if (edit.start) {
    while (epochs.size() > edit.epochs_min && epochs[1].offset < facts.start_offset)
      epochs.erase(epochs.begin());
    if (!edit.keeps_epoch) facts.forget_epochs();
  }
  if (!edit.epoch) return;
  if (facts.replicated) return facts.note_epoch(*edit.epoch);
  if (*edit.epoch == facts.epoch()) return;
  std::erase_if(epochs, [&](const EpochStart& one) { return one.offset >= facts.next_offset; });
  facts.begin_epoch(*edit.epoch, facts.next_offset);
}

inline ManifestFacts apply_facts(ManifestFacts facts, const VersionEdit& edit) {
  facts.clean = edit.clean;
  facts.encrypted = edit.encrypted.value_or(facts.encrypted);
  facts.replicated = edit.replicated.value_or(facts.replicated);
  facts.has_values = edit.has_values.value_or(facts.has_values);
  facts.has_pins = edit.has_pins.value_or(facts.has_pins);
  if (edit.journal) facts.journal = *edit.journal;
  // A replay would bring back what was cut, and a closed log needs none.
  if (edit.cuts_files || edit.clean) facts.journal = {};
  facts.start_offset = edit.start.value_or(facts.start_offset);
  facts.checkpoint = edit.checkpoint.value_or(facts.checkpoint);
  facts.cleaned_offset = edit.cleaned_offset.value_or(facts.cleaned_offset);
  facts.expiry_pass_ms = edit.expiry_pass_ms.value_or(facts.expiry_pass_ms);
  if (edit.prefix) {
    facts.prefix_sequence = edit.prefix->sequence;
    facts.prefix_offset = edit.prefix->offset;
  }
  if (edit.end) {
    facts.next_offset = edit.end->next_offset;
    facts.next_sequence = edit.end->next_sequence;
    facts.next_position = edit.end->next_position;
    facts.append_time_ms = edit.end->append_time_ms;
  }
  facts.compared_offset = std::max(facts.compared_offset, edit.compared_offset);
  if (edit.moves_end) {
    facts.cleaned_offset = std::min(facts.cleaned_offset, facts.next_offset);
    facts.compared_offset = std::min(facts.compared_offset, facts.next_offset);
  }
  apply_epochs(facts, edit);

  const auto note_id = [&](const SegmentMeta& one) {
    facts.next_segment_id = next_id_after(facts.next_segment_id, one.id);
  };
  for (const auto* dropped : {&edit.removed, &edit.replaced}) {
    for (const SegmentMeta& one : *dropped)
      facts.dropped.push_back({one.id, one.base_offset,
                               dropped == &edit.removed ? one.end_offset : ~std::uint64_t{0},
                               one.end_position});
    std::for_each(dropped->begin(), dropped->end(), note_id);
  }
  for (const RolledSegment& one : edit.sealed) note_id(one.meta);
  std::for_each(edit.added.begin(), edit.added.end(), note_id);
  if (edit.tail) note_id(*edit.tail);
  if (edit.reopened) note_id(edit.reopened->meta);
  return facts;
}

// The reopened segment is not in the result yet, because it needs a writer.
inline SegmentList apply_segments(const SegmentList& list, const VersionEdit& edit) {
  std::vector<std::uint64_t> gone;
  for (const auto* changed : {&edit.removed, &edit.replaced, &edit.added})
    for (const SegmentMeta& one : *changed) gone.push_back(one.id);
  if (edit.reopened) gone.push_back(edit.reopened->meta.id);
  std::sort(gone.begin(), gone.end());

  std::vector<SegmentMeta> sealed = list.sealed.all();
  if (!edit.sealed.empty() && !has_segment(sealed, edit.sealed.back().meta.id))
    sealed.push_back(edit.sealed.back().meta);
  std::erase_if(sealed, [&](const SegmentMeta& one) {
    return std::binary_search(gone.begin(), gone.end(), one.id);
  });
  if (!edit.added.empty()) {
    const auto place = std::partition_point(sealed.begin(), sealed.end(), [&](const auto& one) {
      return one.base_offset < edit.added.front().base_offset;
    });
    sealed.insert(place, edit.added.begin(), edit.added.end());
  }
  return {SegmentTable(sealed), edit.moves_end ? nullptr : list.active};
}

// Returns the version after the edit. Segments that were rolled since it was made stay rolled.
inline LogVersion apply_edit(const LogVersion& version, const VersionEdit& edit) {
  LogVersion next = version;
  next.facts = new_shared<ManifestFacts>(apply_facts(*version.facts, edit));
  if (edit.moves_end || edit.start || !edit.added.empty())
    next.segments = new_shared<SegmentList>(apply_segments(*version.segments, edit));
  if (edit.moves_end) {
    next.rolled.clear();
    next.tail = edit.reopened ? std::optional(edit.reopened->meta) : std::nullopt;
    return next;
  }
  next.rolled.erase(next.rolled.begin(), next.rolled.begin() + std::ssize(edit.sealed));
  if (next.tail && has_segment(edit.replaced, next.tail->id)) next.tail.reset();
  if (edit.tail && (!next.tail || edit.tail->id > next.tail->id || edit.clean))
    next.tail = edit.tail;
  return next;
}

}  // namespace varve::inline v0::detail
