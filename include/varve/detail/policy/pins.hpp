// Pins: the offsets from which Pins and subscriptions need the records.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

#include "varve/detail/base/holds.hpp"

namespace varve::inline v0::detail {

class Pins {
 public:
  struct Entry {
    Entry(std::uint64_t from, bool yields) noexcept : offset(from), yields_to_checkpoint(yields) {}

    std::atomic<std::uint64_t> offset;
    bool yields_to_checkpoint;  // its owner restores a checkpoint that replaces its records
  };
  using Place = std::list<Entry>::iterator;

  // See StructureLocks::await_deletion().
  Place add(std::uint64_t offset, bool yields_to_checkpoint) {
    const std::lock_guard lock(mutex_);
    return pins_.emplace(pins_.end(), offset, yields_to_checkpoint);
  }
  void remove(Place place) noexcept {
    const std::lock_guard lock(mutex_);
    const std::uint64_t offset = place->offset.load();
    released_ = std::min(offset, released_.value_or(offset));
    pins_.erase(place);
  }

  // Holds for good what any removed pin held last. Pins are often destroyed just before their log,
  // and that must not let closing delete their records.
  void restore_released() {
    const std::lock_guard lock(mutex_);
    if (released_) pins_.emplace_back(*released_, false);
  }

  // One thread at a time for each place. A subscription calls it for every record, so it takes no
  // lock.
  static void move(Place place, std::uint64_t offset) noexcept {
    if (offset > place->offset.load(std::memory_order_relaxed))
      place->offset.store(offset, std::memory_order_release);
  }

  // Moves the pins above `end` to `end`.
  void lower_to(std::uint64_t end) noexcept {
    const std::lock_guard lock(mutex_);
    for (Entry& pin : pins_)
      if (pin.offset.load() > end) pin.offset.store(end);
  }

  std::optional<Hold> lowest(Deletion deletion) const noexcept {
    const std::lock_guard lock(mutex_);
    std::optional<std::uint64_t> offset;
    for (const Entry& pin : pins_)
      if (deletion != Deletion::checkpoint || !pin.yields_to_checkpoint)
        offset = std::min(pin.offset.load(), offset.value_or(~std::uint64_t{0}));
    if (!offset) return std::nullopt;
    return Hold{HoldKind::pin, *offset};
  }

 private:
  mutable std::mutex mutex_;  // of the list; never held for long
  std::list<Entry> pins_;
  std::optional<std::uint64_t> released_;
};

}  // namespace varve::inline v0::detail
