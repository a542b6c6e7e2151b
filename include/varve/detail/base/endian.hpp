// Fixed-width little-endian numbers in memory, plain and atomic.
#pragma once

#include <atomic>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "varve/detail/base/thread_sanitizer.hpp"

namespace varve::inline v0::detail {

static_assert(std::endian::native == std::endian::little,
              "varve maps its little-endian files; a big-endian host would need byte swaps here");

template <std::integral T>
T load_le(const std::byte* from) noexcept {
  T value;
  std::memcpy(&value, from, sizeof value);
  return value;
}

template <std::integral T>
void store_le(std::byte* to, T value) noexcept {
  std::memcpy(to, &value, sizeof value);
}

// Eight bytes that another thread or process may be reading or writing right now. `at` is a
// multiple of 8.
inline std::uint64_t load_acquire(const std::byte* at) noexcept {
  // Not std::atomic_ref, which libc++ lacks before version 19.
  const std::uint64_t value =
      __atomic_load_n(reinterpret_cast<const std::uint64_t*>(at), __ATOMIC_ACQUIRE);
  annotate_acquire(at);
  return value;
}

inline void store_release(std::byte* at, std::uint64_t value) noexcept {
  annotate_release(at);
  __atomic_store_n(reinterpret_cast<std::uint64_t*>(at), value, __ATOMIC_RELEASE);
}

}  // namespace varve::inline v0::detail
