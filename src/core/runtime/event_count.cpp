#include "varve/detail/base/event_count.hpp"

#include <climits>

#include "platform/platform.hpp"

namespace varve::inline v0::detail {

bool EventCount::wait(std::uint32_t key, const Deadline& deadline) noexcept {
  bool in_time = true;
  while (in_time && generation_.load(std::memory_order_seq_cst) == key)
    in_time = platform::wait(generation_, key, deadline);
  cancel();
  return in_time;
}

void EventCount::wake_all() noexcept {
  generation_.fetch_add(1, std::memory_order_seq_cst);
  platform::wake(generation_, INT_MAX);
}

void EventCount::wake_one() noexcept {
  generation_.fetch_add(1, std::memory_order_seq_cst);
  platform::wake(generation_, 1);
}

}  // namespace varve::inline v0::detail
