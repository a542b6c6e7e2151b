// Deadline: until when somebody waits, and when somebody is to be called next.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace varve::inline v0::detail {

using Deadline = std::optional<std::chrono::steady_clock::time_point>;  // nullopt: never

// Sets `next` to then, unless it is earlier.
inline void be_called_at(Deadline& next, std::chrono::steady_clock::time_point then) {
  if (!next || then < *next) next = then;
}

// In an hour at most: waits are computed from the wall clock, which somebody may set.
inline void be_called_in(Deadline& next, std::chrono::milliseconds wait) {
  be_called_at(next, std::chrono::steady_clock::now() +
                         std::min<std::chrono::milliseconds>(wait, std::chrono::hours(1)));
}

inline Deadline deadline_after(std::chrono::milliseconds timeout) {
  using Clock = std::chrono::steady_clock;
  const auto now = Clock::now();
  if (timeout <= timeout.zero()) return now;
  // What the clock cannot count up to never comes.
  if (timeout >= std::chrono::floor<std::chrono::milliseconds>(Clock::time_point::max() - now))
    return std::nullopt;
  return now + timeout;
}

}  // namespace varve::inline v0::detail
