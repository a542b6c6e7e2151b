// SipHash-1-3 with 128 bits of output (Aumasson and Bernstein). Without its secret nobody can make
// two inputs collide, which a seed of XXH3 does not promise.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "varve/bytes.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::inline v0::detail {

class SipHash {
 public:
  using Words = std::array<std::uint64_t, 2>;

  static Words of(Bytes input, const Words& secret) noexcept {
    SipHash state(secret);
    std::uint64_t last = std::uint64_t{input.size()} << 56U;
    for (; input.size() >= 8; input = input.subspan(8))
      state.absorb(load_le<std::uint64_t>(input.data()));
    for (std::size_t i = 0; i < input.size(); ++i)
      last |= std::to_integer<std::uint64_t>(input[i]) << (8 * i);
    state.absorb(last);
    state.v2_ ^= 0xEEU;
    const std::uint64_t first = state.squeeze();
    state.v1_ ^= 0xDDU;
    return {first, state.squeeze()};
  }

 private:
  explicit SipHash(const Words& secret) noexcept
      : v0_(secret[0] ^ 0x736F6D6570736575U),
        v1_(secret[1] ^ 0x646F72616E646F6DU ^ 0xEEU),
        v2_(secret[0] ^ 0x6C7967656E657261U),
        v3_(secret[1] ^ 0x7465646279746573U) {}

  [[gnu::always_inline]] void mix() noexcept {
    v0_ += v1_;
    v2_ += v3_;
    v1_ = std::rotl(v1_, 13) ^ v0_;
    v3_ = std::rotl(v3_, 16) ^ v2_;
    v0_ = std::rotl(v0_, 32) + v3_;
    v2_ += v1_;
    v1_ = std::rotl(v1_, 17) ^ v2_;
    v3_ = std::rotl(v3_, 21) ^ v0_;
    v2_ = std::rotl(v2_, 32);
  }

  [[gnu::always_inline]] void absorb(std::uint64_t word) noexcept {
    v3_ ^= word;
    mix();
    v0_ ^= word;
  }

  [[gnu::always_inline]] std::uint64_t squeeze() noexcept {
    mix();
    mix();
    mix();
    return v0_ ^ v1_ ^ v2_ ^ v3_;
  }

  std::uint64_t v0_;
  std::uint64_t v1_;
  std::uint64_t v2_;
  std::uint64_t v3_;
};

}  // namespace varve::inline v0::detail
