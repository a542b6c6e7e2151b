// Pins: the offsets from which Pins and subscriptions need the records.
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
  using Place = std::list<std::uint64_t>::iterator;

  // See StructureLocks::await_deletion().
  Place add(std::uint64_t offset) {
    const std::lock_guard lock(mutex_);
    return pins_.insert(pins_.end(), offset);
  }
  void remove(Place place) noexcept {
    const std::lock_guard lock(mutex_);
    pins_.erase(place);
  }
  void move(Place place, std::uint64_t offset) noexcept {
    const std::lock_guard lock(mutex_);
    *place = std::max(*place, offset);
  }
  std::uint64_t offset(Place place) const noexcept {
    const std::lock_guard lock(mutex_);
    return *place;
  }

  // Moves the pins above `end` to `end`.
  void lower_to(std::uint64_t end) noexcept {
    const std::lock_guard lock(mutex_);
    for (std::uint64_t& offset : pins_) offset = std::min(offset, end);
  }

  std::optional<Hold> lowest() const noexcept {
    const std::lock_guard lock(mutex_);
    if (pins_.empty()) return std::nullopt;
    return Hold{HoldKind::pin, *std::min_element(pins_.begin(), pins_.end())};
  }

 private:
  mutable std::mutex mutex_;  // of the list; never held for long
  std::list<std::uint64_t> pins_;
};

}  // namespace varve::inline v0::detail
