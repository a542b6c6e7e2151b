// Damage: the one place that tells a torn tail from corruption. It reads nothing. Opening a log
// (survey.hpp) and verifying it (examiner.hpp) choose what to scan and pass the results here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/manifest/log_end.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/observer.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// "file at 4096 to 8192: what; offsets [10, 20) are lost".
inline std::string describe(const Damage& damage) {
  std::string text = damage.file;
  if (damage.end > damage.begin) {
    text += " at " + std::to_string(damage.begin.value) + " to " + std::to_string(damage.end.value);
  }
  text += ": " + (damage.what.empty() ? std::string("damaged") : damage.what);
  if (!damage.offsets.empty()) {
    text += "; offsets [" + std::to_string(damage.offsets.begin.value) + ", " +
            std::to_string(damage.offsets.end.value) + ") are lost";
  } else {
    text += "; records from offset " + std::to_string(damage.offsets.begin.value) + " on";
  }
  return text;
}

inline Error to_error(const Damage& damage) {
  return with_damage({Errc::corrupt, describe(damage)}, damage.offsets);
}

// Damage to a file as a whole: no bytes or offsets are known for it.
inline Damage file_damage(std::string_view file, std::string what) {
  return {std::string(file), {}, {}, {}, std::move(what)};
}

// A segment of the log and the result of scanning it.
struct ScannedSegment {
  SegmentMeta meta{};         // from the manifest; of an unlisted segment, from its file
  bool listed = false;        // by the manifest, so everything up to meta.end_position was durable
  bool extent_known = false;  // nothing follows that position; otherwise it is part of the tail
  std::uint64_t file_size = 0;
  SegmentScan scan{};
};

// What is known of the log before its tail.
struct TailStart {
  LogEnd end{};
  std::uint64_t start_offset = 0;  // of the log or its checkpoint; everything below it was durable
  // Whether each segment must name its predecessor. False without a manifest, because compaction
  // and salvage write segments that do not.
  bool linked = true;
};

// Bytes or segments of the tail that are missing or unreadable.
struct Defect {
  Damage damage{};
  std::optional<std::size_t> segment{};  // its index in the tail; nullopt: between segments
  bool durable = false;                  // corruption; otherwise part of a torn tail
};

struct TailVerdict {
  LogEnd end{};                                 // of the unbroken log
  std::size_t chained = 0;                      // number of tail segments in the unbroken log
  std::uint64_t durable_position = 0;           // the log was durable at least up to here
  std::vector<std::uint64_t> base_positions{};  // of each segment; a lower bound if it has none
  std::vector<Defect> defects{};                // in log order

  bool corrupt() const noexcept {
    return std::any_of(defects.begin(), defects.end(),
                       [](const Defect& one) { return one.durable; });
  }
};

inline constexpr std::string_view zeros_for_frame = "zeros where a frame should be";

// The log position up to which a segment's frames prove durability, if they prove any.
inline std::optional<std::uint64_t> proven_position(const SegmentScan& scan,
                                                    std::uint64_t base_position) noexcept {
  if (!scan.proof) return std::nullopt;
  const std::int64_t position = static_cast<std::int64_t>(base_position) + *scan.proof;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(position, 0));
}

// Whether the frames prove part of their own segment durable, and so all segments before it.
inline bool proves_itself(const SegmentScan& scan) noexcept {
  return scan.proof && *scan.proof >= segment_header_bytes;
}

// Whether the segment's first frame says that it follows `end`.
inline bool continues(const LogEnd& end, const ScannedSegment& segment) noexcept {
  const auto& begin = segment.scan.begin;
  if (!begin || segment.meta.base_offset != end.next_offset ||
      segment.scan.first_sequence != end.next_sequence || begin->base_position != end.next_position)
    return false;
  // A log whose earlier segments are all deleted knows no predecessor.
  return end.segment_id == 0 ||
         (begin->predecessor_id == end.segment_id && begin->predecessor_end == end.segment_end);
}

// The end of the log after the unbroken frames of `segment`, which follows `before`.
inline LogEnd end_after(const LogEnd& before, const ScannedSegment& segment,
                        std::uint64_t base_position) noexcept {
  const SegmentState& at = segment.scan.end;
  return {at.next_offset,
          at.next_sequence,
          base_position + at.position.value,
          at.append_time_ms == no_time ? before.append_time_ms : at.append_time_ms,
          segment.meta.id,
          at.position.value};
}

// The damage in a segment whose extent the manifest knows. All of it is corruption.
inline std::vector<Damage> classify_sealed(const ScannedSegment& segment) {
  const SegmentScan& scan = segment.scan;
  const SegmentMeta& meta = segment.meta;
  std::vector<Damage> damage = scan.broken;
  const SegmentState& end = scan.far_end;
  const bool short_file = segment.file_size < meta.end_position;
  if (end.next_offset == meta.end_offset && !short_file &&
      (!scan.broken.empty() || end.position.value == meta.end_position))
    return damage;
  std::string what = scan.what.empty() ? std::string(zeros_for_frame) : scan.what;
  if (short_file) what = "the file is too short";
  damage.push_back({meta.name(),
                    end.position,
                    {meta.end_position},
                    {{end.next_offset}, {std::max(meta.end_offset, end.next_offset)}},
                    std::move(what)});
  return damage;
}

// Implements classify_tail().
class TailClassifier {
 public:
  TailClassifier(const TailStart& start, std::span<const ScannedSegment* const> tail)
      : start_(start), tail_(tail), reached_(start.end), expected_(start.end.next_offset) {
    verdict_.end = start.end;
    verdict_.durable_position = start.end.next_position;
  }

  TailVerdict run() {
    collect_proofs();
    for (std::size_t i = 0; i < tail_.size(); ++i) {
      const ScannedSegment& segment = *tail_[i];
      const bool follows = continues(reached_, segment);
      if (!follows) add_break(i);
      reached_ = end_after(reached_, segment, verdict_.base_positions[i]);
      // Without a first frame, not even the segment's header block counts as part of the log.
      if (!segment.scan.begin) reached_.next_position = verdict_.base_positions[i];
      if (follows && verdict_.chained == i) {
        ++verdict_.chained;
        verdict_.end = reached_;
      }
      add_unreadable(i);
      expected_ = std::max(segment.meta.base_offset, segment.scan.far_end.next_offset);
    }
    add_missing_end();
    return std::move(verdict_);
  }

 private:
  void collect_proofs() {
    std::uint64_t& durable = verdict_.durable_position;
    std::uint64_t position = start_.end.next_position;
    for (std::size_t i = 0; i < tail_.size(); ++i) {
      const ScannedSegment& segment = *tail_[i];
      const SegmentScan& scan = segment.scan;
      if (scan.begin) position = scan.begin->base_position;
      verdict_.base_positions.push_back(position);
      if (segment.listed)
        durable = std::max(durable, segment.meta.base_position + segment.meta.end_position);
      if (scan.begin || proves_itself(scan))
        durable = std::max(durable, proven_position(scan, position).value_or(0));
      if (proves_itself(scan)) proven_segments_ = i + 1;
      position += scan.far_end.position.value;
    }
  }

  // The rule. A defect at `reached_`, before the segment with index `next`, is corruption if
  // anything at or after that place is known to have been durable.
  bool was_durable(std::size_t next) const noexcept {
    return verdict_.durable_position > reached_.next_position || proven_segments_ > next ||
           start_.start_offset > reached_.next_offset;
  }

  // Segment `i` does not continue what precedes it.
  void add_break(std::size_t i) {
    const ScannedSegment& segment = *tail_[i];
    const ScannedSegment* const before = i > 0 ? tail_[i - 1] : nullptr;
    const OffsetRange between{{expected_}, {std::max(expected_, segment.meta.base_offset)}};
    const auto add = [&](Damage damage, std::optional<std::size_t> in = std::nullopt) {
      verdict_.defects.push_back({std::move(damage), in, was_durable(i)});
    };
    const auto& begin = segment.scan.begin;
    // Unreadable bytes on either side explain the break, and are reported themselves.
    if (between.empty() &&
        ((before != nullptr && before->scan.torn()) || (!begin && segment.scan.torn())))
      return;
    if (before != nullptr && begin && begin->predecessor_id == before->meta.id &&
        begin->predecessor_end > before->scan.far_end.position.value) {
      add({before->meta.name(),
           before->scan.far_end.position,
           {begin->predecessor_end},
           between,
           "the end of the segment is missing"},
          i - 1);
    } else if (!between.empty() && before != nullptr && !before->scan.far_ended) {
      add({segment.meta.name(), {}, {}, between, "records before this segment are missing"});
    } else if (!between.empty()) {
      add({segment_name({expected_}), {}, {}, between, "the segment is missing"});
    } else if (start_.linked) {
      add({segment.meta.name(), {}, {}, between, "the segment does not follow the previous one"});
    }
  }

  // What follows the unbroken frames of segment `i`.
  void add_unreadable(std::size_t i) {
    const SegmentScan& scan = tail_[i]->scan;
    const bool durable = was_durable(i + 1);
    for (const Damage& damage : scan.broken) verdict_.defects.push_back({damage, i, durable});
    if (!scan.torn() || !scan.broken.empty()) return;
    const Offset next{scan.end.next_offset};
    const Damage damage{tail_[i]->meta.name(),
                        scan.end.position,
                        scan.end.position + scan.bytes_after,
                        {next, next},
                        scan.what.empty() ? std::string(zeros_for_frame) : scan.what};
    verdict_.defects.push_back({damage, i, durable});
  }

  // Durable data may be missing after the last frame although nothing that exists is damaged.
  void add_missing_end() {
    const Offset end{expected_};
    if (start_.linked && !tail_.empty() && !verdict_.corrupt() &&
        verdict_.durable_position > reached_.next_position) {
      const Position from = tail_.back()->scan.end.position;
      const Position to = from + (verdict_.durable_position - reached_.next_position);
      const Damage damage{
          tail_.back()->meta.name(), from, to, {end, end}, "durable data was replaced by zeros"};
      verdict_.defects.push_back({damage, std::nullopt, true});
    } else if (start_.start_offset > expected_) {
      Damage damage =
          file_damage(manifest_name, "durable segments are missing at the end of the log");
      damage.offsets = {end, {start_.start_offset}};
      verdict_.defects.push_back({std::move(damage), std::nullopt, true});
    }
  }

  const TailStart& start_;
  std::span<const ScannedSegment* const> tail_;
  TailVerdict verdict_{};
  LogEnd reached_;                   // after the unbroken frames of the last segment seen
  std::uint64_t expected_;           // offset after its last valid frame
  std::size_t proven_segments_ = 0;  // number of segments up to the last one that proves itself
};

// Finds the end of the unbroken log and classifies every defect in `tail`: the readable segments,
// in order, whose extent the manifest does not know.
inline TailVerdict classify_tail(const TailStart& start,
                                 std::span<const ScannedSegment* const> tail) {
  return TailClassifier(start, tail).run();
}

}  // namespace varve::inline v0::detail
