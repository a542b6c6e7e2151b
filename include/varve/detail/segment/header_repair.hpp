// Finds out what a damaged header block of a segment was: without it none of the frames after it
// can be read.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/detail/store/format.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

using HeaderBlock = std::array<std::byte, segment_header_bytes>;

// The block whose check was stored with the damaged one. Found wherever one byte has changed, or
// any number of those that are the same in every segment; nullopt: more has.
std::optional<HeaderBlock> restore_header(const HeaderBlock& damaged) noexcept;

inline bool differ_in_one_byte_at_most(std::uint64_t a, std::uint64_t b) noexcept {
  const std::uint64_t different = a ^ b;
  return different == 0 || different >> (std::countr_zero(different) / 8 * 8) <= 0xFF;
}

inline std::optional<HeaderBlock> restore_header(const HeaderBlock& damaged) noexcept {
  constexpr std::size_t fields_at = 16;
  constexpr std::size_t fields_end = 60;
  HeaderBlock block{};
  store_segment_header(block.data(), load_segment_header(damaged.data()));
  const Bytes checked = Bytes{block}.first(segment_check_at);
  const auto check = load_le<std::uint64_t>(damaged.data() + segment_check_at);
  if (differ_in_one_byte_at_most(checksum(checked), check)) return block;

  store_le(block.data() + segment_check_at, check);
  for (std::size_t at = fields_at; at < fields_end; ++at) {
    const std::byte found = block[at];
    for (int value = 0; value < 256; ++value) {
      block[at] = static_cast<std::byte>(value);
      if (checksum(checked) == check) return block;
    }
    block[at] = found;
  }
  return std::nullopt;
}

}  // namespace varve::inline v0::detail
