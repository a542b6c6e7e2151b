// Pins: the offsets from which Pins, subscriptions and snapshots need the records.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

#include "varve/detail/base/holds.hpp"

namespace varve::inline v0::detail {

class Pins {
 public:
  struct One {
    std::uint64_t offset = 0;
    bool is_snapshot = false;
  };
  using Place = std::list<One>::iterator;

  // See StructureLocks::await_deletion().
  Place add(One one) {
    const std::lock_guard lock(mutex_);
    return pins_.insert(pins_.end(), one);
  }
  void remove(Place place) noexcept {
    const std::lock_guard lock(mutex_);
    pins_.erase(place);
  }
  void move(Place place, std::uint64_t offset) noexcept {
    const std::lock_guard lock(mutex_);
    place->offset = std::max(place->offset, offset);
  }
  std::uint64_t offset(Place place) const noexcept {
    const std::lock_guard lock(mutex_);
    return place->offset;
  }

  // Moves the pins above `end` to `end`.
  void lower_to(std::uint64_t end) noexcept {
    const std::lock_guard lock(mutex_);
    for (One& one : pins_) one.offset = std::min(one.offset, end);
  }

  // A change that waits for running snapshots leaves out their pins, which end a little later.
  std::optional<Hold> lowest(bool with_snapshots = true) const noexcept {
    const std::lock_guard lock(mutex_);
    std::optional<Hold> found;
    for (const One& one : pins_) {
      if (one.is_snapshot && !with_snapshots) continue;
      if (!found || one.offset < found->offset) found = Hold{HoldKind::pin, one.offset};
    }
    return found;
  }

 private:
  mutable std::mutex mutex_;  // of the list; never held for long
  std::list<One> pins_;
};

}  // namespace varve::inline v0::detail
