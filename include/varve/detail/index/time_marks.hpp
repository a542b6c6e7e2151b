// TimeMarks: what searches by time have learnt about a segment beyond its Index, which has at most
// one entry for a frame. They are kept in memory only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <mutex>
#include <span>
#include <vector>

#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

struct TimeMark {
  std::uint64_t offset = 0;
  std::int64_t newest_ms = no_time;  // the greatest timestamp of the segment's records before it
};

// Only committed records may be marked, so that a mark never goes stale. Thread-safe.
class TimeMarks {
 public:
  static constexpr std::uint64_t interval_bytes = 4096;
  static constexpr std::size_t marks_max = segment_bytes_limit / interval_bytes;

  // The last mark before which no record is as young as `time_ms`, unless `known` is later.
  TimeMark improve(const TimeMark& known, std::int64_t time_ms) const {
    const std::lock_guard lock(mutex_);
    const auto after = std::ranges::lower_bound(marks_, time_ms, {}, &TimeMark::newest_ms);
    if (after == marks_.begin()) return known;
    const TimeMark& last = *std::prev(after);
    return last.offset > known.offset && last.newest_ms < time_ms ? last : known;
  }

  // Adds the ascending marks of one search in place of those among them.
  void add(std::span<const TimeMark> found) {
    const std::lock_guard lock(mutex_);
    if (found.empty() || marks_.size() + found.size() > marks_max) return;
    const auto first =
        std::ranges::lower_bound(marks_, found.front().offset, {}, &TimeMark::offset);
    const auto last = std::ranges::upper_bound(marks_, found.back().offset, {}, &TimeMark::offset);
    marks_.insert(marks_.erase(first, last), found.begin(), found.end());
  }

 private:
  mutable std::mutex mutex_;
  std::vector<TimeMark> marks_;
};

}  // namespace varve::inline v0::detail
