// Damage: the rules by which a log's segments are judged damaged, and how that is said. Survey
// applies them when a log is opened, Examination when it is verified.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/observer.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// "file at 4096 to 8192: what; offsets [10, 20) are lost".
std::string describe(const Damage& damage);

// Damage to a file as a whole: no bytes or offsets are known for it.
Damage file_damage(std::string_view file, std::string what);

// ---- how far the log was durable ---------------------------------------------------------------

// Up to where a segment's frames prove it, in bytes through all segments; nullopt: nowhere.
std::optional<std::uint64_t> proven_position(const SegmentScan& scan,
                                             std::uint64_t base_position) noexcept;

// Whether they prove it of some of the segment, wherever in the log that belongs. Then everything
// before the segment was durable, too.
bool proves_itself(const SegmentScan& scan) noexcept;

// ---- what is not as it was written -------------------------------------------------------------

// Adds what a scan found unreadable after the unbroken run of a segment's frames. If no frame
// follows to tell which records that was, it begins with `next_offset`; `unknown` says what is
// wrong if the scan does not.
void add_unreadable(std::vector<Damage>& damage, const SegmentMeta& meta, const SegmentScan& scan,
                    std::uint64_t next_offset, const char* unknown);

// A segment that ends before the place where the one after it says that it did.
std::optional<Damage> missing_end(const SegmentMeta& meta, const SegmentScan& scan,
                                  const SegmentScan& after, OffsetRange lost);

// A log that ends before its start, below which all was durable, or before what it proves.
Damage missing_segments(std::uint64_t end_offset, std::uint64_t start_offset);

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

inline Damage file_damage(std::string_view file, std::string what) {
  return {std::string(file), {}, {}, {}, std::move(what)};
}

inline std::optional<std::uint64_t> proven_position(const SegmentScan& scan,
                                                    std::uint64_t base_position) noexcept {
  if (!scan.proof) return std::nullopt;
  const std::int64_t position = static_cast<std::int64_t>(base_position) + *scan.proof;
  return static_cast<std::uint64_t>(std::max<std::int64_t>(position, 0));
}

inline bool proves_itself(const SegmentScan& scan) noexcept {
  return scan.proof && *scan.proof >= segment_header_bytes;
}

inline void add_unreadable(std::vector<Damage>& damage, const SegmentMeta& meta,
                           const SegmentScan& scan, std::uint64_t next_offset,
                           const char* unknown) {
  damage.insert(damage.end(), scan.broken.begin(), scan.broken.end());
  if (!scan.torn() || !scan.broken.empty()) return;
  damage.push_back({meta.name(),
                    scan.end.position,
                    scan.end.position + scan.bytes_after,
                    {{next_offset}, {next_offset}},
                    scan.what.empty() ? unknown : scan.what});
}

inline std::optional<Damage> missing_end(const SegmentMeta& meta, const SegmentScan& scan,
                                         const SegmentScan& after, OffsetRange lost) {
  const auto& begin = after.begin;
  const Position end = scan.far_end.position;
  if (!begin || begin->predecessor_id != meta.id || begin->predecessor_end <= end.value)
    return std::nullopt;
  return Damage{meta.name(), end, {begin->predecessor_end}, lost, "its last bytes are missing"};
}

inline Damage missing_segments(std::uint64_t end_offset, std::uint64_t start_offset) {
  return {std::string(manifest_name),
          {},
          {},
          {{end_offset}, {std::max(end_offset, start_offset)}},
          "durable segments after its last one are missing"};
}

}  // namespace varve::inline v0::detail
