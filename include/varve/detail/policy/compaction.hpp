// Compaction, the policy: when a pass over a log is due, and how far it may go.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "varve/detail/policy/retention.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// What there is to decide by.
struct CompactionInput {
  std::span<const SegmentMeta> sealed{};  // in order
  std::uint64_t cleaned = 0;              // all below it was looked at
  std::int64_t now_ms = 0;

  // When the first and the last record of sealed[i] were appended; nullopt if it cannot be said.
  std::function<std::optional<std::int64_t>(std::size_t i)> first_append_ms{};
  std::function<std::optional<std::int64_t>(std::size_t i)> last_append_ms{};

  bool full = false;  // the log refuses appends, so any dirty segment is worth a pass
};

struct Due {
  bool now = false;
  std::size_t segments = 0;                            // so many, from the front, may be compacted
  std::optional<std::chrono::milliseconds> next_in{};  // when there may be more to do
};

Due due(const Compaction& compaction, const CompactionInput& input);

// What a closing writer owes to compaction.
struct ClosingDebt {
  std::uint64_t appended_bytes = 0;
  bool has_rolled = false;
};

// How many of the segments of a due pass closing compacts: the most that are in proportion to the
// debt, and dirty enough for a pass of their own. Any pass reads all that was cleaned before, so it
// cannot be split further. If that alone is too much, it falls to a writer that has rolled a segment.
std::size_t closing_share(const Compaction& compaction, std::span<const SegmentMeta> sealed,
                          std::uint64_t cleaned, const ClosingDebt& debt) noexcept;

// The share of the bytes of these segments that was not looked at; of one that was looked at in
// part, all of it.
double dirty_ratio(std::span<const SegmentMeta> sealed, std::uint64_t cleaned) noexcept;

// How long to wait after so many failures in a row.
std::chrono::milliseconds back_off(std::uint64_t failures) noexcept;

// Returns the first segments, as many as Compaction::limit allows to be compacted.
inline std::span<const SegmentMeta> below_limit(const Compaction& compaction,
                                                std::span<const SegmentMeta> sealed) {
  if (!compaction.limit || sealed.empty()) return sealed;
  const Offset limit = compaction.limit();
  while (!sealed.empty() && sealed.back().end_offset > limit.value)
    sealed = sealed.first(sealed.size() - 1);
  return sealed;
}

inline double dirty_ratio(std::span<const SegmentMeta> sealed, std::uint64_t cleaned) noexcept {
  std::uint64_t all = 0;
  std::uint64_t dirty = 0;
  for (const SegmentMeta& meta : sealed) {
    all += meta.end_position;
    if (meta.end_offset > cleaned) dirty += meta.end_position;
  }
  return all == 0 ? 0 : static_cast<double>(dirty) / static_cast<double>(all);
}

inline Due due(const Compaction& compaction, const CompactionInput& input) {
  Due found;
  found.segments = input.sealed.size();
  const auto first_dirty = static_cast<std::size_t>(
      std::find_if(input.sealed.begin(), input.sealed.end(),
                   [&](const SegmentMeta& meta) { return meta.end_offset > input.cleaned; }) -
      input.sealed.begin());
  const auto look_again_in = [&](std::chrono::milliseconds wait) {
    found.next_in = std::min(found.next_in.value_or(wait), wait);
  };
  if (compaction.min_lag > compaction.min_lag.zero()) {
    for (std::size_t i = first_dirty; i < input.sealed.size(); ++i) {
      const auto last = input.last_append_ms(i);
      const auto age = last ? age_at(input.now_ms, *last) : compaction.min_lag.zero();
      if (age >= compaction.min_lag) continue;
      found.segments = i;
      look_again_in(compaction.min_lag - age);
      break;
    }
  }
  if (first_dirty >= found.segments) return found;
  if (dirty_ratio(input.sealed.first(found.segments), input.cleaned) >= compaction.min_dirty_ratio)
    found.now = true;
  if (input.full) found.now = true;
  if (!found.now && compaction.max_lag > compaction.max_lag.zero()) {
    const auto first = input.first_append_ms(first_dirty);
    const auto age = first ? age_at(input.now_ms, *first) : compaction.max_lag;
    if (age >= compaction.max_lag)
      found.now = true;
    else
      look_again_in(compaction.max_lag - age);
  }
  return found;
}

inline std::size_t closing_share(const Compaction& compaction, std::span<const SegmentMeta> sealed,
                                 std::uint64_t cleaned, const ClosingDebt& debt) noexcept {
  const std::uint64_t bytes_max = (1u << 20) + 4 * debt.appended_bytes;
  std::size_t share = 0;
  std::uint64_t all = 0;
  std::uint64_t dirty = 0;
  for (std::size_t i = 0; i < sealed.size(); ++i) {
    all += sealed[i].end_position;
    if (sealed[i].end_offset > cleaned) dirty += sealed[i].end_position;
    if (all > bytes_max && (share != 0 || !debt.has_rolled)) break;
    const double ratio = static_cast<double>(dirty) / static_cast<double>(all);
    if ((dirty != 0 && ratio >= compaction.min_dirty_ratio) || i + 1 == sealed.size())
      share = i + 1;
  }
  return share;
}

inline std::chrono::milliseconds back_off(std::uint64_t failures) noexcept {
  constexpr std::uint64_t doublings_max = 8;
  return std::chrono::seconds(1) * (std::int64_t{1} << std::min(failures, doublings_max));
}

}  // namespace varve::inline v0::detail
