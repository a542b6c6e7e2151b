// Identifies threads.
#pragma once

#include <atomic>
#include <cstdint>

namespace varve::inline v0::detail {

// Unlike a std::thread::id, it does not pass from a thread that has ended to a new one. Never 0.
inline std::uint64_t thread_number() noexcept {
  static std::atomic<std::uint64_t> last{0};
  thread_local const std::uint64_t number = ++last;
  return number;
}

}  // namespace varve::inline v0::detail
