#include "maintenance/segment_ages.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/policy/clock_skew.hpp"
#include "varve/detail/state/segment_times.hpp"

namespace varve::inline v0::detail {

std::optional<std::int64_t> SegmentAges::last_append(const View& log, std::size_t i) {
  const auto appended = last_append_ms(segments_, log.sealed, log.active, i, log.append_time_ms);
  if (!appended || !is_future(*appended, log.now_ms)) return appended;
  const std::int64_t seen = first_seen(log, i);
  const auto created = successor_created(log, i);
  if (!created) return seen;
  // Guards against a successor that was created while the clock was behind.
  const std::int64_t newest = log.sealed[i].newest_ms;
  return std::min(seen, is_future(newest, log.now_ms) ? *created : std::max(*created, newest));
}

std::optional<SegmentHeader> SegmentAges::header(const View& log, std::size_t i) const {
  if (i < log.sealed.size()) {
    const auto opened = segments_.open(log.sealed[i]);
    return opened ? std::optional(opened->file()->header) : std::nullopt;
  }
  return log.active != nullptr ? std::optional(log.active->segment.file()->header) : std::nullopt;
}

// The first plausible creation time of a file that was created after sealed[i] was complete.
std::optional<std::int64_t> SegmentAges::successor_created(const View& log, std::size_t i) const {
  const SegmentMeta& meta = log.sealed[i];
  const auto own = header(log, i);
  // The direct successor is created in advance once a segment is half full.
  const bool in_advance = !own || meta.is_compacted() || meta.end_position > own->capacity / 2;
  for (std::size_t next = i + (in_advance ? 2 : 1); next <= log.sealed.size(); ++next) {
    const auto later = header(log, next);
    if (later && !is_future(later->created_ms, log.now_ms)) return later->created_ms;
  }
  return std::nullopt;
}

// When this process first saw that the segment is sealed. An idle log has no other evidence.
std::int64_t SegmentAges::first_seen(const View& log, std::size_t i) {
  const std::lock_guard lock(mutex_);
  const auto known = [&](const SegmentMeta& meta) {
    const auto seen = seen_sealed_.find(meta.id);
    return seen != seen_sealed_.end() && !is_future(seen->second, log.now_ms);
  };
  if (!known(log.sealed[i]) || !known(log.sealed.back())) {
    std::unordered_map<std::uint64_t, std::int64_t> seen;
    for (const SegmentMeta& meta : log.sealed)
      seen[meta.id] = known(meta) ? seen_sealed_[meta.id] : log.now_ms;
    seen_sealed_ = std::move(seen);
  }
  return seen_sealed_[log.sealed[i].id];
}

}  // namespace varve::inline v0::detail
