// Pins: what retention must leave alone, and since when.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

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

  // Held by whoever makes a pin, or moves the log's start by what the pins allow, which waits for
  // the disk. Moving and removing pins does not: they then allow more than was thought.
  std::unique_lock<std::mutex> lock() { return std::unique_lock(start_mutex_); }

  Place add(One one) {  // under lock()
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

  // The lowest offset pinned by any that is not older than it may be.
  std::optional<std::uint64_t> lowest(const Retention& retention,
                                      std::int64_t now_ms) const noexcept {
    const std::lock_guard lock(mutex_);
    std::optional<std::uint64_t> found;
    for (const One& one : pins_) {
      const bool ages = one.ages && retention.pin_age > retention.pin_age.zero();
      if (ages && age_at(now_ms, one.moved_ms) >= retention.pin_age) continue;
      found = std::min(found.value_or(one.offset), one.offset);
    }
    return found;
  }

 private:
  std::mutex start_mutex_;
  mutable std::mutex mutex_;  // of the list; never held for long
  std::list<One> pins_;
};

}  // namespace varve::inline v0::detail
