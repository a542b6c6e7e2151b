// KnownPositions: the positions of a replica's named readers, as its replicator last reported them.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "varve/detail/state/positions.hpp"
#include "varve/pin.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class KnownPositions final : public ReplicaPositions {
 public:
  // Returns the lowest offset that is needed now; nullopt if there is no position.
  std::optional<std::uint64_t> set(std::span<const ReplicaPosition> positions) {
    std::vector<NamedPin> listed;
    std::optional<Hold> needed;
    for (const ReplicaPosition& one : positions) {
      listed.push_back({one.name, one.offset});
      if (!needed || one.needed.value < needed->offset)
        needed = Hold{HoldKind::reader, one.needed.value, one.name};
    }
    const std::lock_guard lock(mutex_);
    listed_.swap(listed);
    is_reported_ = true;
    lowest_ = std::move(needed);
    return lowest_ ? std::optional(lowest_->offset) : std::nullopt;
  }

  std::vector<NamedPin> list() const {
    const std::lock_guard lock(mutex_);
    return listed_;
  }

  // Until then, an empty list does not mean that there are no readers.
  bool is_reported() const {
    const std::lock_guard lock(mutex_);
    return is_reported_;
  }

  std::optional<Hold> lowest() const override {
    const std::lock_guard lock(mutex_);
    return lowest_;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<NamedPin> listed_;
  std::optional<Hold> lowest_{};
  bool is_reported_ = false;
};

}  // namespace varve::inline v0::detail
