// Watermarks: how far the log reaches, how much of it is durable, and those who wait for either to
// move.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>

#include "varve/detail/base/event_count.hpp"

namespace varve::inline v0::detail {

// An EventCount that can also call a listener, for waiters that have no thread.
class WatchedEvent : public EventCount {
 public:
  // Called by the thread that notifies, which may hold locks.
  using Listener = void (*)(const WatchedEvent&) noexcept;

  // Has the next notify_all() call `listener`, once. As after prepare(), look for a change next.
  void arm(Listener listener) noexcept {
    listener_.store(listener);
    std::atomic_thread_fence(std::memory_order_seq_cst);
  }

  void notify_all() noexcept {
    EventCount::notify_all();  // its fence also orders the load below
    if (listener_.load(std::memory_order_relaxed) == nullptr) [[likely]]
      return;
    if (const Listener listener = listener_.exchange(nullptr)) listener(*this);
  }

 private:
  std::atomic<Listener> listener_{nullptr};
};

struct Watermarks {
  static constexpr std::uint64_t nothing_held = ~std::uint64_t{0};

  // The end of what Visible::acknowledged shows, without replication.
  std::uint64_t acknowledged() const noexcept {
    const std::uint64_t appended_end = end.load(std::memory_order_acquire);  // `held` moves first
    return std::min(appended_end, std::max(held.load(std::memory_order_acquire),
                                           durable.load(std::memory_order_acquire)));
  }

  std::atomic<std::uint64_t> start{0};
  // Stored after what it shows is in place, and its segment published.
  std::atomic<std::uint64_t> end{0};
  std::atomic<std::uint64_t> durable{0};
  std::atomic<std::uint64_t> committed{0};  // of a replicated log: what its replicas agreed on
  // No record below it belongs to an append that waits for its sync.
  std::atomic<std::uint64_t> held{nothing_held};
  WatchedEvent appended;  // end or held moved, or nothing will move any more
  WatchedEvent synced;    // durable moved, a flush ended, or nothing will move any more

  // Appends that wait to become durable sleep on one of these: one is for those that the flush in
  // progress covers, the other for those that need the next flush, and with each flush the two
  // change roles. So a flush wakes all appends that it made durable, and only one of the others, to
  // lead the next flush.
  std::array<EventCount, 2> covered;
};

}  // namespace varve::inline v0::detail
