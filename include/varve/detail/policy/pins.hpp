// Pins: what retention must leave alone, and since when.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

#include "varve/detail/base/holds.hpp"
#include "varve/detail/policy/retention.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

class Pins {
 public:
  struct One {
    std::uint64_t offset = 0;
    std::int64_t moved_ms = 0;  // when it was made or moved last
    bool ages = true;           // Retention::pin_age ends it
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
  void move(Place place, std::uint64_t offset, std::int64_t now_ms) noexcept {
    const std::lock_guard lock(mutex_);
    place->offset = std::max(place->offset, offset);
    place->moved_ms = now_ms;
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

  // The lowest pin that is not older than it may be.
  std::optional<Hold> lowest(const Retention& retention, std::int64_t now_ms) const noexcept {
    const std::lock_guard lock(mutex_);
    std::optional<Hold> found;
    for (const One& one : pins_) {
      const bool ages = one.ages && retention.pin_age > retention.pin_age.zero();
      if (ages && age_at(now_ms, one.moved_ms) >= retention.pin_age) continue;
      if (!found || one.offset < found->offset) found = Hold{HoldKind::pin, one.offset};
    }
    return found;
  }

 private:
  mutable std::mutex mutex_;  // of the list; never held for long
  std::list<One> pins_;
};

}  // namespace varve::inline v0::detail
