// Unsigned LEB128 numbers, and the zigzag mapping for signed ones, as Protocol Buffers have them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/types.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t varint_bytes_max = 10;

constexpr std::size_t varint_size(std::uint64_t value) noexcept {
  std::size_t size = 1;
  while (value >= 0x80) {
    value >>= 7;
    ++size;
  }
  return size;
}

// Writes `value` at `out`, which has room for it, and returns what follows it.
inline std::byte* put_varint(std::byte* out, std::uint64_t value) noexcept {
  while (value >= 0x80) {
    *out++ = static_cast<std::byte>(value | 0x80);
    value >>= 7;
  }
  *out++ = static_cast<std::byte>(value);
  return out;
}

struct Varint {
  std::uint64_t value = 0;
  std::size_t size = 0;  // 0: there is no number of at most 64 bits
};

// By value and out of line, so that its callers keep their bytes in registers.
[[gnu::noinline]] inline Varint peek_varint(Bytes in) noexcept {
  std::uint64_t value = 0;
#pragma GCC unroll 10
  for (std::size_t i = 0; i < varint_bytes_max; ++i) {
    if (i == in.size()) break;
    const auto byte = static_cast<std::uint64_t>(in[i]);
    if (i == varint_bytes_max - 1 && byte > 1) break;
    value |= (byte & 0x7F) << (7 * i);
    if (byte < 0x80) return {value, i + 1};
  }
  return {};
}

// Takes numbers and bytes off the front of its input, for the loops of a scan. After a failure its
// results mean nothing, but they stay within the input.
class FieldCursor {
 public:
  explicit FieldCursor(Bytes in) noexcept : at_(in.data()), end_(in.data() + in.size()) {}

  bool good() const noexcept { return good_; }
  Bytes rest() const noexcept { return {at_, end_}; }

  [[gnu::always_inline]] std::uint64_t number() noexcept {
    if (at_ != end_ && *at_ < std::byte{0x80}) [[likely]]
      return static_cast<std::uint64_t>(*at_++);
    const Varint found = peek_varint(rest());
    if (found.size == 0) good_ = false;
    at_ += found.size;
    return found.value;
  }

  [[gnu::always_inline]] Bytes take(std::uint64_t size) noexcept {
    if (size > rest().size()) [[unlikely]] {
      good_ = false;
      return {};
    }
    const Bytes taken(at_, static_cast<std::size_t>(size));
    at_ += size;
    return taken;
  }

 private:
  const std::byte* at_;
  const std::byte* end_;
  bool good_ = true;
};

// Takes a number off the front of `in`, or nullopt when there is none of at most 64 bits.
inline std::optional<std::uint64_t> take_varint(Bytes& in) noexcept {
  FieldCursor fields(in);
  const std::uint64_t value = fields.number();
  if (!fields.good()) return std::nullopt;
  in = fields.rest();
  return value;
}

// Takes `size` bytes off the front of `in`, or nullopt when it has fewer.
inline std::optional<Bytes> take_bytes(Bytes& in, std::uint64_t size) noexcept {
  if (size > in.size()) return std::nullopt;
  const Bytes taken = in.first(static_cast<std::size_t>(size));
  in = in.subspan(static_cast<std::size_t>(size));
  return taken;
}

constexpr std::uint64_t zigzag(std::int64_t value) noexcept {
  return (static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63);
}
constexpr std::int64_t unzigzag(std::uint64_t value) noexcept {
  return static_cast<std::int64_t>((value >> 1) ^ (~(value & 1) + 1));
}

}  // namespace varve::inline v0::detail
