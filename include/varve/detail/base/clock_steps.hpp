// ClockSteps: which records were appended while the clock was behind, and by how much.
//
// The date at which the machine has booted changes only when the clock is set. So a log that stores
// it notices every later step within that boot, also one between two runs of the program.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "varve/environment.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// The clock was set forward after the records in [begin, end) were appended.
struct ClockStep {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::int64_t by_ms = 0;
  std::int64_t at_ms = 0;  // when the log noticed, by the new setting

  friend bool operator==(const ClockStep&, const ClockStep&) = default;
};

struct ClockSteps {
  static constexpr std::int64_t step_ms_min = 5'000;
  static constexpr std::size_t steps_max = 16;
  static constexpr std::int64_t time_ms_max = std::int64_t{1} << 56;  // so that sums fit

  std::uint64_t boot = 0;          // in which the log was last changed; 0: unknown
  std::int64_t boot_ms = 0;        // its date
  std::uint64_t first_offset = 0;  // of the records that were appended in it
  std::vector<ClockStep> steps{};  // oldest first

  friend bool operator==(const ClockSteps&, const ClockSteps&) = default;

  static constexpr bool is_valid(std::int64_t ms) noexcept {
    return ms >= -time_ms_max && ms <= time_ms_max;
  }

  // `records` are those that the log has now. Returns whether there is a new step.
  bool observe(const std::optional<Boot>& current, std::int64_t now_ms, OffsetRange records) {
    for (ClockStep& step : steps) step.end = std::min(step.end, records.end.value);
    std::erase_if(steps, [&](const ClockStep& step) {
      return step.end <= std::max(step.begin, records.begin.value);
    });
    if (!current) return false;
    const std::int64_t date_ms = current->date.time_since_epoch().count();
    if (!is_valid(date_ms) || !is_valid(now_ms)) return false;
    if (current->id != boot) *this = {current->id, date_ms, records.end.value, std::move(steps)};
    first_offset = std::min(first_offset, records.end.value);
    const std::int64_t by_ms = std::min(date_ms - boot_ms, time_ms_max);
    if (by_ms < -step_ms_min || by_ms > step_ms_min) boot_ms = date_ms;
    if (by_ms <= step_ms_min || std::max(first_offset, records.begin.value) >= records.end.value)
      return false;
    steps.push_back({first_offset, records.end.value, by_ms, now_ms});
    if (steps.size() > steps_max) merge_closest();
    return true;
  }

  // `time_ms` of those records, as today's setting of the clock would have stamped it.
  std::int64_t correct(std::int64_t time_ms, OffsetRange records, std::int64_t now_ms) const {
    for (const ClockStep& step : steps) {
      const bool covers = step.begin < records.end.value && records.begin.value < step.end;
      // A clock that is nearer to its old setting again was wrong after the step, not before it.
      const bool was_undone = now_ms < step.at_ms - step.by_ms / 2;
      // Append times stand still while the clock is behind them, so the sum can be too late.
      if (covers && !was_undone && time_ms < step.at_ms)
        time_ms = std::min(time_ms + step.by_ms, step.at_ms);
    }
    return time_ms;
  }

 private:
  // A merged step keeps its records longer. The oldest stays as it is, so that it comes to an end.
  void merge_closest() {
    const auto span = [&](std::size_t i) { return steps[i + 1].at_ms - steps[i - 1].at_ms; };
    std::size_t best = 1;
    for (std::size_t i = 2; i + 1 < steps.size(); ++i)
      if (span(i) < span(best)) best = i;
    const ClockStep& early = steps[best];
    const ClockStep& late = steps[best + 1];
    steps[best] = {std::min(early.begin, late.begin), std::max(early.end, late.end),
                   std::min(early.by_ms + late.by_ms, time_ms_max), late.at_ms};
    steps.erase(steps.begin() + static_cast<std::ptrdiff_t>(best) + 1);
  }
};

}  // namespace varve::inline v0::detail
