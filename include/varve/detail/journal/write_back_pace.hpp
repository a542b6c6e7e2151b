// When a journal's write-back starts, and how fast it proceeds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace varve::inline v0::detail {

// The growth at which a write-back starts. Each log should have a large piece to sync, but a journal
// that is larger than that only takes longer to replay.
constexpr std::uint64_t write_back_threshold(std::uint64_t limit_bytes,
                                             std::uint64_t leases) noexcept {
  constexpr std::uint64_t bytes_min = 64u << 20;
  constexpr std::uint64_t bytes_per_lease = 4u << 20;
  return std::min(limit_bytes, std::max(bytes_min, leases * bytes_per_lease));
}

// Whether a write-back keeps the journal's blocks for reuse. Otherwise it frees them.
constexpr bool is_journal_busy(std::uint64_t grown_bytes, std::uint64_t threshold) noexcept {
  return threshold != 0 && grown_bytes >= threshold / 8;
}

// A write-back must end before the journal has grown by its threshold once more. `done` is the share
// of the logs that it has synced.
constexpr bool is_write_back_behind(std::uint64_t grown_bytes, std::uint64_t threshold,
                                    double done) noexcept {
  return threshold != 0 &&
         static_cast<double>(grown_bytes) >= (1.25 + 0.6 * done) * static_cast<double>(threshold);
}

// How long the next round waits after one that took that long. At twice its limit the journal takes
// no more, and each log pays a sync for each append. Slowing down before costs far less latency.
constexpr std::chrono::nanoseconds round_delay(std::uint64_t grown_bytes, std::uint64_t limit_bytes,
                                               double done,
                                               std::chrono::nanoseconds took) noexcept {
  constexpr std::chrono::nanoseconds took_max = std::chrono::milliseconds(5);
  if (limit_bytes == 0) return {};
  const double fill = static_cast<double>(grown_bytes) / static_cast<double>(limit_bytes);
  const double rounds = std::clamp(10 * (fill - 1.4 - 0.4 * done), 0.0, 3.0);
  return std::chrono::duration_cast<std::chrono::nanoseconds>(rounds * std::min(took, took_max));
}

}  // namespace varve::inline v0::detail
