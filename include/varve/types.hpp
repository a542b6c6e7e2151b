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

#include "varve/export.hpp"

namespace varve::inline v0 {

// Bytes borrowed from somebody else, never owned. How long they live is said where they are handed
// over.
using Bytes = std::span<const std::byte>;

// Views text as bytes and bytes as text. Both borrow, neither checks an encoding. The bytes of a
// temporary string last until the end of the statement, and clang warns of a Bytes or Record that
// outlives them. Batch copies them.
inline Bytes bytes(std::string_view text VARVE_LIFETIMEBOUND) noexcept {
  return {reinterpret_cast<const std::byte*>(text.data()), text.size()};
}
inline std::string_view text(Bytes bytes VARVE_LIFETIMEBOUND) noexcept {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

#if defined(__clang__)
// clang follows a lifetime through these conversions, but not through those of the standard library.
namespace detail {
struct TemporaryString {
  template <std::same_as<std::string> String>
  TemporaryString(String&& string) noexcept : text(string) {}
  std::span<char> text;
};
// The base is not Bytes, because a conversion to a base calls no function.
struct TemporaryBytes : std::span<std::byte> {
  operator Bytes() && noexcept VARVE_LIFETIMEBOUND { return {data(), size()}; }
  operator std::optional<Bytes>() && noexcept VARVE_LIFETIMEBOUND { return Bytes(data(), size()); }
};
}  // namespace detail

// With the unnamed parameter, a call prefers this overload, and `bytes` as an argument ignores it.
inline detail::TemporaryBytes bytes(detail::TemporaryString string,
                                    const void* const
                                    __attribute__((pass_object_size(0))) = nullptr) noexcept {
  return {{reinterpret_cast<std::byte*>(string.text.data()), string.text.size()}};
}
#endif

namespace detail {
template <class T>
concept ByteLike = sizeof(T) == 1 && (std::is_same_v<T, std::byte> || std::is_integral_v<T>);
template <class Range>
concept ByteRange =
    ByteLike<typename decltype(std::span(std::declval<const Range&>()))::value_type> &&
    !std::is_same_v<std::remove_extent_t<Range>, char>;
template <class Range>  // which may end before its bytes do
concept ByteView = ByteRange<Range> && std::ranges::enable_borrowed_range<Range>;
}  // namespace detail

// Views a vector, array or span of std::byte, char or 8-bit integers as bytes. Borrows. For a string
// literal use bytes(), which leaves out the terminator.
template <detail::ByteRange Range>
Bytes byte_view(const Range& range VARVE_LIFETIMEBOUND) noexcept {
  return std::as_bytes(std::span(range));
}
template <detail::ByteView View>
Bytes byte_view(const View& view) noexcept {
  return std::as_bytes(std::span(view));
}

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

}  // namespace varve::inline v0

template <>
struct std::hash<varve::Offset> {
  std::size_t operator()(varve::Offset offset) const noexcept {
    return static_cast<std::size_t>(offset.value);
  }
};
