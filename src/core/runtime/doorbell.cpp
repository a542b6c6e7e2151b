#include "runtime/doorbell.hpp"

#include "platform/platform.hpp"

namespace varve::inline v0::detail {

void Doorbell::wait(const std::byte* word, std::uint32_t value,
                    std::chrono::microseconds longest) noexcept {
  platform::wait_shared(word, value, longest);
}

bool Doorbell::wake(const std::byte* word) noexcept { return platform::wake_shared(word); }

}  // namespace varve::inline v0::detail
