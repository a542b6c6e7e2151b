// Clock skew: what to do when the log's append time is ahead of the wall clock.
//
// Append times never decrease, so one append with a clock that is years ahead leaves them in the
// future for years. Timestamps and ages must not depend on them during that time.
#pragma once

#include <chrono>
#include <cstdint>

#include "varve/detail/policy/retention.hpp"

namespace varve::inline v0::detail {

// A clock that steps back by at most this much is waited out.
inline constexpr std::chrono::milliseconds clock_tolerance = std::chrono::minutes(1);

// Whether `time_ms` is too far ahead of the clock for both to be right.
inline bool is_future(std::int64_t time_ms, std::int64_t clock_ms) noexcept {
  return age_at(time_ms, clock_ms) > clock_tolerance;
}

// The timestamp of a record that is appended without one.
inline std::int64_t default_timestamp(std::int64_t append_time_ms, std::int64_t clock_ms) noexcept {
  if (append_time_ms <= clock_ms || is_future(append_time_ms, clock_ms)) return clock_ms;
  return append_time_ms;
}

}  // namespace varve::inline v0::detail
