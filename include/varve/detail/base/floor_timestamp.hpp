// Converts any time of the system's clock to a Timestamp.
#pragma once

#include <chrono>
#include <ratio>

#include "varve/types.hpp"

namespace varve::inline v0::detail {

// Rounds down. A time beyond the range becomes the nearest Timestamp, and NaN the greatest.
template <class Duration>
Timestamp floor_timestamp(std::chrono::sys_time<Duration> time) {
  if constexpr (std::chrono::treat_as_floating_point_v<typename Duration::rep> ||
                std::ratio_greater_v<typename Duration::period, std::milli>) {
    const std::chrono::duration<long double, std::milli> ms = time.time_since_epoch();
    if (!(ms < Timestamp::max().time_since_epoch())) return Timestamp::max();
    if (ms <= Timestamp::min().time_since_epoch()) return Timestamp::min();
    return Timestamp(std::chrono::floor<std::chrono::milliseconds>(ms));
  } else {
    return std::chrono::floor<std::chrono::milliseconds>(time);
  }
}

}  // namespace varve::inline v0::detail
