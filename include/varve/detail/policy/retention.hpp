// Retention: how many of a log's oldest segments are given up, and what is old.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <span>

#include "varve/detail/base/clock_steps.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// What there is to decide by.
struct RetentionInput {
  std::span<const SegmentMeta> sealed{};  // in order
  std::uint64_t end_position = 0;         // of the log, counted through all segments
  std::int64_t now_ms = 0;

  // When the last record of sealed[i] was appended; nullopt if it cannot be said. Asked for as few
  // as possible.
  std::function<std::optional<std::int64_t>(std::size_t i)> last_append_ms{};

  ClockSteps clock{};
  std::int64_t date_ms = now_ms;  // by the clock, which `now_ms` may lag behind
};

struct Expiry {
  std::size_t segments = 0;                            // so many, from the front, may go
  std::optional<std::chrono::milliseconds> next_in{};  // when the next one will be too old
};

Expiry expire(const Retention& retention, const RetentionInput& input);

// Whether it ever gives up anything.
bool forgets(const Retention& retention) noexcept;

// How long a segment takes records before it is sealed for its age, so that the log can forget
// them; zero: for ever.
std::chrono::milliseconds roll_age(std::chrono::milliseconds segment_age,
                                   const Retention& retention,
                                   std::chrono::milliseconds max_lag) noexcept;

// With Retention::by_timestamp: how long until an active segment of that `age` is sealed because all
// its records have expired. It is not sealed while `sealed` segments precede it, because a backfill
// would then make small segments that cannot be removed.
std::optional<std::chrono::milliseconds> expired_roll_in(const Retention& retention,
                                                         std::int64_t newest_ms,
                                                         std::int64_t now_ms,
                                                         std::chrono::milliseconds age,
                                                         bool sealed);

// What has passed since. A clock that was set back makes nothing older.
std::chrono::milliseconds age_at(std::int64_t now_ms, std::int64_t since_ms) noexcept;

inline Expiry expire(const Retention& retention, const RetentionInput& input) {
  Expiry expiry;
  // Bytes that there are, which compaction made fewer than positions tell.
  std::uint64_t after =
      input.sealed.empty() ? 0 : input.end_position - input.sealed.back().next_position();
  for (const SegmentMeta& meta : input.sealed) after += meta.end_position;
  for (const SegmentMeta& meta : input.sealed) {
    after -= meta.end_position;
    const bool too_much = retention.bytes != 0 && after >= retention.bytes;
    if (!too_much) {
      if (retention.age <= retention.age.zero()) break;
      const auto last = retention.by_timestamp && meta.newest_ms >= 0
                            ? std::optional(meta.newest_ms)
                            : input.last_append_ms(expiry.segments);
      if (!last) break;
      const OffsetRange records{{meta.base_offset}, {meta.end_offset}};
      const std::chrono::milliseconds age =
          age_at(input.now_ms, input.clock.correct(*last, records, input.date_ms));
      if (age < retention.age) {
        expiry.next_in = retention.age - age;
        break;
      }
    }
    ++expiry.segments;
  }
  return expiry;
}

inline bool forgets(const Retention& retention) noexcept {
  return retention.bytes != 0 || retention.age > retention.age.zero();
}

inline std::chrono::milliseconds roll_age(std::chrono::milliseconds segment_age,
                                          const Retention& retention,
                                          std::chrono::milliseconds max_lag) noexcept {
  constexpr auto never = std::chrono::milliseconds::zero();
  std::chrono::milliseconds filling = never;
  for (const auto age : {segment_age, retention.age, max_lag})
    if (age > never && (filling == never || age < filling)) filling = age;
  return filling;
}

inline std::optional<std::chrono::milliseconds> expired_roll_in(const Retention& retention,
                                                                std::int64_t newest_ms,
                                                                std::int64_t now_ms,
                                                                std::chrono::milliseconds age,
                                                                bool sealed) {
  constexpr std::chrono::milliseconds interval = std::chrono::seconds(5);
  if (!retention.by_timestamp || retention.age.count() == 0 || newest_ms < 0) return std::nullopt;
  return std::max(retention.age - age_at(now_ms, newest_ms),
                  sealed ? interval : interval - std::min(interval, age));
}

inline std::chrono::milliseconds age_at(std::int64_t now_ms, std::int64_t since_ms) noexcept {
  if (now_ms <= since_ms) return {};
  constexpr std::uint64_t most = std::numeric_limits<std::int64_t>::max();
  const std::uint64_t passed =
      static_cast<std::uint64_t>(now_ms) - static_cast<std::uint64_t>(since_ms);
  return std::chrono::milliseconds(static_cast<std::int64_t>(std::min(passed, most)));
}

}  // namespace varve::inline v0::detail
