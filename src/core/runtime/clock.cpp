#include "varve/detail/base/clock.hpp"

#include <chrono>
#include <ctime>

#include "platform/platform.hpp"

namespace varve::inline v0::detail {

std::int64_t now_ms(Environment* environment, Precision precision) noexcept {
  if (environment != nullptr) return environment->now().time_since_epoch().count();
  timespec now{};
  clock_gettime(precision == Precision::tick ? platform::fast_wall_clock : CLOCK_REALTIME, &now);
  return std::int64_t{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000;
}

std::int64_t uptime_ms() noexcept {
  timespec now{};
  clock_gettime(platform::uptime_clock, &now);
  return std::int64_t{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000;
}

ClockReading read_system_clock() noexcept {
  // A pause between the two clocks would look like a jump.
  for (;;) {
    const std::int64_t before = uptime_ms();
    const std::int64_t wall = now_ms(nullptr, Precision::exact);
    if (const std::int64_t after = uptime_ms(); after - before < 500) return {after, wall - after};
  }
}

std::uint64_t random_bits(Environment* environment) noexcept {
  if (environment != nullptr) return environment->random();
  if (const auto bits = platform::entropy()) return *bits;
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  return static_cast<std::uint64_t>(now.tv_sec) * 0x9E3779B97F4A7C15 +
         static_cast<std::uint64_t>(now.tv_nsec);
}

}  // namespace varve::inline v0::detail
