// SegmentAges: when sealed segments were last appended to, by the wall clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <unordered_map>

#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/segment_cache.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class SegmentAges {
 public:
  // The log at the time of a retention or compaction decision.
  struct View {
    std::span<const SegmentMeta> sealed{};
    const ActiveView* active = nullptr;  // the segment after `sealed`, if there is one
    std::int64_t append_time_ms = 0;
    std::int64_t now_ms = 0;
  };

  explicit SegmentAges(SegmentCache& segments) : segments_(segments) {}

  // Returns a time that is not before the last append to sealed[i], or nullopt if none is known.
  // This is the append time, unless that is in the future (see clock_skew.hpp). Then it is derived
  // from the creation times in the segment headers, which always come from the wall clock.
  std::optional<std::int64_t> last_append(const View& log, std::size_t i);

 private:
  std::optional<SegmentHeader> header(const View& log, std::size_t i) const;
  std::optional<std::int64_t> successor_created(const View& log, std::size_t i) const;
  std::int64_t first_seen(const View& log, std::size_t i);

  SegmentCache& segments_;
  std::mutex mutex_;
  std::unordered_map<std::uint64_t, std::int64_t> seen_sealed_;  // by segment id
};

}  // namespace varve::inline v0::detail
