// What a survey has found out about a log. See survey.hpp.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/inventory.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/observer.hpp"

namespace varve::inline v0::detail {

// A segment at the log's end whose extent only its frames tell.
struct TailSegment : ScannedSegment {
  std::shared_ptr<SegmentFile> file{};
  std::shared_ptr<GrowingIndex> index{};
  bool chained = false;  // part of the unbroken log; `meta` then ends where the scan did
};

// What a log's frames and manifest say, without anything having been changed.
struct Survey {
  Inventory inventory{};
  Manifest manifest{};
  std::vector<TailSegment> tail{};     // in order; those not chained lie after damage
  LogEnd end{};                        // of the unbroken log
  std::uint64_t durable_position = 0;  // at least up to here it was durable
  std::vector<Damage> torn{};
  std::vector<Damage> lost{};  // damage below the durable end; empty: nothing is lost
  bool bridged = false;        // other replicas have what is lost, and `end` is after it
  // The tail is one listed segment that was durable up to its intact end, so it was not synced.
  bool was_idle = false;
  std::optional<Damage> checkpoint_damage{};
};

// What a journal's replay has stored.
struct Replayed {
  std::uint64_t lease = 0;                   // 0: the log has none
  std::map<std::uint64_t, Position> ends{};  // of the frames, by their segment's id
};

// Replayed frames were durable, so a defect before their end is no torn tail. Adds it to `lost`.
void require_replayed(Survey& found, const Replayed& replayed);

RecoveryReport report_of(const Survey& found);

// The offset below which all records are known to have been durable: exact, or a little less.
std::uint64_t durable_offset_of(const Survey& found);

inline void require_replayed(Survey& found, const Replayed& replayed) {
  if (!found.lost.empty()) return;
  for (const TailSegment& segment : found.tail) {
    const auto end = replayed.ends.find(segment.meta.id);
    const Position reached = segment.chained ? segment.scan.end.position : Position{};
    if (end == replayed.ends.end() || reached >= end->second) continue;
    const Offset next{found.end.next_offset};
    found.lost.push_back({segment.meta.name(),
                          reached,
                          end->second,
                          {next, std::max(next, Offset{segment.scan.far_end.next_offset})},
                          "the log ends before the records that its journal has restored"});
  }
}

inline RecoveryReport report_of(const Survey& found) {
  RecoveryReport report;
  report.clean = found.manifest.clean;
  report.segments = found.manifest.segments.size();
  report.torn = found.torn;
  report.lost = found.lost;
  if (found.checkpoint_damage) report.lost.push_back(*found.checkpoint_damage);
  report.unknown_files = found.inventory.unknown;
  if (report.clean) return report;
  for (const TailSegment& segment : found.tail) {
    ++report.segments_scanned;
    report.records_scanned += segment.scan.records;
    report.bytes_scanned += segment.scan.end.position.value - segment.scan.skipped_bytes;
    if (!found.lost.empty()) continue;  // then what is after the damage is kept
    report.frames_dropped +=
        segment.scan.frames_after + (segment.chained ? 0 : segment.scan.frames);
    report.bytes_dropped += segment.scan.bytes_after;
    if (!segment.chained)
      report.bytes_dropped += segment.scan.end.position.value - segment_header_bytes;
  }
  return report;
}

inline std::uint64_t durable_offset_of(const Survey& found) {
  if (found.durable_position >= found.end.next_position) return found.end.next_offset;
  std::uint64_t durable =
      found.tail.empty() ? found.end.next_offset : found.tail[0].meta.base_offset;
  for (const TailSegment& segment : found.tail) {
    if (!segment.chained || segment.meta.base_position > found.durable_position) break;
    const std::uint64_t position = found.durable_position - segment.meta.base_position;
    const auto entry = segment.index->find(Position{position});
    durable = entry ? entry->offset : segment.meta.base_offset;
  }
  return durable;
}

}  // namespace varve::inline v0::detail
