// The least epoch after a restore. The copy lacks the epochs that were used since it was taken.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "varve/types.hpp"

namespace varve::inline v0::common {

inline constexpr std::uint64_t clock_epoch_max = 1u << 30;  // Kafka's epochs have 31 bits

// Seconds since 2026. A clock that is absurdly far ahead would use up all epochs, so it gives none.
constexpr std::optional<std::uint64_t> clock_epoch(Timestamp date) noexcept {
  using namespace std::chrono;
  constexpr Timestamp first = sys_days(year(2026) / 1 / 1);
  if (date < first) return 0;
  const auto epoch = static_cast<std::uint64_t>((date - first) / seconds(1));
  return epoch <= clock_epoch_max ? std::optional(epoch) : std::nullopt;
}

}  // namespace varve::inline v0::common
