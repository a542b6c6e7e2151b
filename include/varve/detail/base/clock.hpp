// The log's clock and random numbers: the host's Environment, or the system's.
#pragma once

#include <cstdint>
#include <string>

#include "varve/environment.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::detail {

enum class Precision : std::uint8_t {
  tick,  // of the kernel's timer, 1 to 4 ms: costs a few nanoseconds
  exact,
};

VARVE_EXPORT std::int64_t now_ms(Environment* environment, Precision precision) noexcept;
VARVE_EXPORT std::uint64_t random_bits(Environment* environment) noexcept;

// Since the machine has booted, including suspension. Nobody can set it.
VARVE_EXPORT std::int64_t uptime_ms() noexcept;

struct ClockReading {
  std::int64_t uptime_ms = 0;
  std::int64_t boot_ms = 0;  // the date at uptime zero; it moves only when the wall clock is set

  std::int64_t wall_ms() const noexcept { return boot_ms + uptime_ms; }
};
VARVE_EXPORT ClockReading read_system_clock() noexcept;

// The kernel's name for this boot; empty if it is unknown.
VARVE_EXPORT std::string read_boot_id();

// Without that name, each process counts as a boot of its own.
VARVE_EXPORT Boot system_boot();

}  // namespace varve::inline v0::detail
