// The monotonic clock of a node.
#pragma once

#include <chrono>
#include <cstdint>

namespace varve::inline v0::raft {

inline std::uint64_t in_ms(std::chrono::milliseconds duration) noexcept {
  return static_cast<std::uint64_t>(duration.count());
}

inline std::uint64_t steady_ms() noexcept {
  return in_ms(std::chrono::duration_cast<std::chrono::milliseconds>(
      std::chrono::steady_clock::now().time_since_epoch()));
}

}  // namespace varve::inline v0::raft
