#include "runtime/doorbell.hpp"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <ctime>
#include <thread>

namespace varve::inline v0::detail {

// The word is known by its place in the file, so these are not FUTEX_PRIVATE. To wait it need only
// be readable. One that is no longer mapped is an error of the kernel's, and nobody's sleep.

void Doorbell::wait(const std::byte* word, std::uint32_t value,
                    std::chrono::microseconds longest) noexcept {
  const auto seconds = std::chrono::floor<std::chrono::seconds>(longest);
  const timespec timeout{static_cast<time_t>(seconds.count()),
                         static_cast<long>(std::chrono::nanoseconds(longest - seconds).count())};
  if (syscall(SYS_futex, word, FUTEX_WAIT, value, &timeout, nullptr, 0) == 0) return;
  if (errno != EAGAIN && errno != EINTR && errno != ETIMEDOUT) std::this_thread::sleep_for(longest);
}

bool Doorbell::wake(const std::byte* word) noexcept {
  return syscall(SYS_futex, word, FUTEX_WAKE, INT_MAX, nullptr, nullptr, 0) > 0;
}

}  // namespace varve::inline v0::detail
