#include "varve/detail/base/clock.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <ctime>

#include "platform/platform.hpp"
#include "varve/detail/base/checksum.hpp"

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

std::string read_boot_id() {
  std::string line(64, '\0');
  const int file = ::open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  const ssize_t size = ::read(file, line.data(), line.size());
  ::close(file);
  line.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
  return line.substr(0, line.find('\n'));
}

Boot system_boot() {
  // Not a guarded static, which a fork could leave locked.
  static std::atomic<std::uint64_t> id{0};
  if (std::uint64_t unknown = 0; id.load() == unknown) {
    const std::string name = read_boot_id();
    id.compare_exchange_strong(unknown,
                               (name.empty() ? random_bits(nullptr) : checksum(bytes(name))) | 1);
  }
  return {id.load(), Timestamp(std::chrono::milliseconds(read_system_clock().boot_ms))};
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
