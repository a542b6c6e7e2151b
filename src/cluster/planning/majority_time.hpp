// The time that most clocks of a cluster support.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "stream/base/broker_clock.hpp"

namespace varve::inline v0::cluster {

using stream::TimeBounds;

// Of `clocks` in all, most say that it is not earlier, and most that it is not later. Each of these
// majorities has a right clock. Nullopt if there are too few readings.
inline std::optional<TimeBounds> majority_time(std::vector<TimeBounds> readings,
                                               std::size_t clocks) {
  const std::size_t majority = clocks / 2 + 1;
  if (readings.size() < majority) return std::nullopt;
  std::ranges::sort(readings, {}, &TimeBounds::earliest_ms);
  const std::int64_t earliest_ms = readings[readings.size() - majority].earliest_ms;
  std::ranges::sort(readings, {}, &TimeBounds::latest_ms);
  return TimeBounds{earliest_ms, readings[majority - 1].latest_ms};
}

// While the clocks disagree, the known time runs on as far as no majority contradicts it.
inline TimeBounds revise_time(const std::optional<TimeBounds>& known, const TimeBounds& found) {
  if (!known || found.is_narrow()) return found;
  return {std::clamp(known->earliest_ms, found.earliest_ms, found.latest_ms),
          std::clamp(known->latest_ms, found.earliest_ms, found.latest_ms)};
}

// Readings never outlive their poll: clocks that were wrong at different times are no majority.
struct ClockPoll {
  std::size_t clocks = 0;
  std::vector<TimeBounds> readings{};
};

// What a node concludes from its polls.
class AgreedTime {
 public:
  void note(ClockPoll poll) {
    if (const auto found = majority_time(std::move(poll.readings), poll.clocks))
      bounds_ = revise_time(bounds_, *found);
  }

  const std::optional<TimeBounds>& bounds() const { return bounds_; }
  bool is_narrow() const { return bounds_ && bounds_->is_narrow(); }

 private:
  std::optional<TimeBounds> bounds_;
};

}  // namespace varve::inline v0::cluster
