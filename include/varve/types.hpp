// The vocabulary of the log: bytes, offsets, positions, epochs and times, each a type of its own.
#pragma once

#include <chrono>
#include <compare>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <iosfwd>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "varve/bytes.hpp"
#include "varve/export.hpp"

namespace varve::inline v0 {

// The number of a record in its log: each gets the next one, from the log's first offset on (0
// unless chosen otherwise), and none is used twice within an epoch. Compaction and salvage leave
// offsets without a record. Always less than `offset_max`, which only the end of a range may be.
struct Offset {
  std::uint64_t value = 0;

  friend constexpr auto operator<=>(Offset, Offset) = default;
  friend constexpr Offset operator+(Offset offset, std::uint64_t count) {
    return {offset.value + count};
  }
  friend constexpr std::uint64_t operator-(Offset end, Offset begin) {
    return end.value - begin.value;
  }

  // Stops at offset 0, so `log.end_offset() - 10` is valid for a short log too.
  friend constexpr Offset operator-(Offset offset, std::uint64_t count) {
    return {offset.value > count ? offset.value - count : 0};
  }
  friend constexpr Offset& operator+=(Offset& offset, std::uint64_t count) {
    offset.value += count;
    return offset;
  }
  friend constexpr Offset& operator++(Offset& offset) {
    ++offset.value;
    return offset;
  }
  friend constexpr Offset operator++(Offset& offset, int) { return {offset.value++}; }
};

// One past the greatest offset that a record can have. Offsets fit a signed 64-bit integer, because
// the protocols and languages around a log expect that they do.
inline constexpr Offset offset_max{std::uint64_t{1} << 63};

// Offsets from `begin` up to, but not including, `end`.
struct OffsetRange {
  Offset begin{};
  Offset end{};

  friend constexpr bool operator==(OffsetRange, OffsetRange) = default;
  constexpr bool empty() const noexcept { return begin == end; }
  constexpr std::uint64_t size() const noexcept { return end - begin; }
};

// Print an offset as its number and a range as "[begin, end)". varve/fmt.hpp does the same for fmt.
template <class Char, class Traits>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& out, Offset offset) {
  return out << offset.value;
}
template <class Char, class Traits>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& out,
                                             OffsetRange range) {
  return out << '[' << range.begin.value << ", " << range.end.value << ')';
}

// A place in a file, in bytes from its start.
struct Position {
  std::uint64_t value = 0;

  friend constexpr auto operator<=>(Position, Position) = default;
  friend constexpr Position operator+(Position position, std::uint64_t bytes) {
    return {position.value + bytes};
  }
  friend constexpr std::uint64_t operator-(Position end, Position begin) {
    return end.value - begin.value;
  }
};

// Identifies a record together with its offset. The epoch rises whenever offsets may be assigned
// again: after a crash, a suffix truncation or a change of leader, and by a large random step in a
// copy of the log. A new log begins at a random one. A record keeps its epoch in every copy.
struct Epoch {
  std::uint32_t value = 0;

  friend constexpr auto operator<=>(Epoch, Epoch) = default;
};

// The epoch that a copy gives to new records.
enum class CopyEpoch : std::uint8_t {
  // Its first writer skips a large random number of epochs. So (epoch, offset) tells its records
  // from those that the original, or another copy, has stored at the same offsets.
  unique,
  // No epoch is skipped. For a program that identifies records by other means, as a broker does.
  next,
};

// Wall-clock time in milliseconds since 1970-01-01T00:00:00Z.
using Timestamp = std::chrono::sys_time<std::chrono::milliseconds>;

// A Timestamp to be stored, from any time of the system's clock that counts in integers. Fractions
// of a millisecond are cut off.
struct AnyTime : Timestamp {
  AnyTime() = default;
  template <std::integral Count, class Period>
  constexpr AnyTime(std::chrono::sys_time<std::chrono::duration<Count, Period>> time) noexcept
      : Timestamp(std::chrono::floor<std::chrono::milliseconds>(time)) {}
};

}  // namespace varve::inline v0

template <>
struct std::hash<varve::Offset> {
  std::size_t operator()(varve::Offset offset) const noexcept {
    return static_cast<std::size_t>(offset.value);
  }
};
