// RecentCommits: the commit markers that a restore from snapshots may have to undo.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

// Retention and compaction must not pass them. Not thread-safe.
class RecentCommits {
 public:
  void keep_for(Millis time) { time_ = time; }

  // `stable_offset`: the last stable offset just before the marker.
  void add(std::int64_t stable_offset) {
    if (time_ == Millis(0)) return;
    const Clock::time_point now = Clock::now();
    if (!held_.empty() && held_.back().until >= now + time_) return;
    std::erase_if(held_, [now](const Hold& one) { return one.until <= now; });
    held_.push_back({stable_offset, now + time_ + std::chrono::seconds(1)});
  }

  // The lowest offset that must stay, or `limit` if that is less.
  std::int64_t first_held(std::int64_t limit) const {
    if (held_.empty()) return limit;
    const auto first = std::ranges::upper_bound(held_, Clock::now(), {}, &Hold::until);
    return first == held_.end() ? limit : std::min(limit, first->offset);
  }

 private:
  struct Hold {
    std::int64_t offset = 0;
    Clock::time_point until{};
  };

  Millis time_{0};
  std::vector<Hold> held_;  // at most one for each second
};

}  // namespace varve::inline v0::stream
