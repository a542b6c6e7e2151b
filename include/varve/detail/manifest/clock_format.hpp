// The part of a manifest that holds its ClockSteps. See docs/internals/format.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/detail/base/clock_steps.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t clock_entry_bytes = 32;  // of its head, and of each step

inline std::size_t clock_bytes(const ClockSteps& clock) noexcept {
  return clock.boot == 0 ? 0 : clock_entry_bytes * (1 + clock.steps.size());
}

// Returns the end of what it has written.
inline std::byte* put_clock(std::byte* at, const ClockSteps& clock) {
  if (clock.boot == 0) return at;
  store_le(at, clock.boot);
  store_le(at + 8, clock.boot_ms);
  store_le(at + 16, clock.first_offset);
  store_le(at + 24, static_cast<std::uint64_t>(clock.steps.size()));
  for (const ClockStep& step : clock.steps) {
    at += clock_entry_bytes;
    store_le(at, step.begin);
    store_le(at + 8, step.end);
    store_le(at + 16, step.by_ms);
    store_le(at + 24, step.at_ms);
  }
  return at + clock_entry_bytes;
}

// Other bytes may follow it.
inline std::optional<ClockSteps> get_clock(Bytes stored) {
  if (stored.size() < clock_entry_bytes) return std::nullopt;
  const std::byte* at = stored.data();
  ClockSteps clock{load_le<std::uint64_t>(at), load_le<std::int64_t>(at + 8),
                   load_le<std::uint64_t>(at + 16)};
  const auto count = load_le<std::uint64_t>(at + 24);
  if (clock.boot == 0 || !ClockSteps::is_valid(clock.boot_ms) || count > ClockSteps::steps_max ||
      count >= stored.size() / clock_entry_bytes)
    return std::nullopt;
  while (clock.steps.size() < count) {
    at += clock_entry_bytes;
    const ClockStep step{load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + 8),
                         load_le<std::int64_t>(at + 16), load_le<std::int64_t>(at + 24)};
    if (step.by_ms <= 0 || !ClockSteps::is_valid(step.by_ms) || !ClockSteps::is_valid(step.at_ms))
      return std::nullopt;
    clock.steps.push_back(step);
  }
  return clock;
}

}  // namespace varve::inline v0::detail
