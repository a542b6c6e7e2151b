// CurrentCheckpoint: the checkpoint of the current version, and what is known about its integrity.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/checkpoint/checkpoint_format.hpp"
#include "varve/detail/state/current_version.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class CurrentCheckpoint {
 public:
  explicit CurrentCheckpoint(const CurrentVersion& current) noexcept : current_(current) {}

  // It is published with the start and the segments. So a reader that finds a checkpoint also finds
  // the records after it, and one that finds records missing also finds their checkpoint.
  std::optional<CheckpointMeta> get() const { return current_.facts()->checkpoint; }

  // Whether damage was found, and that block has not been read successfully since.
  bool is_damaged() const {
    const std::lock_guard lock(mutex_);
    return health().damaged;
  }

  // The block that scrubbing verifies next: the damaged one, if there is one.
  std::uint64_t next_block() const {
    const std::lock_guard lock(mutex_);
    return health().next_block;
  }

  // Returns true if checkpoint `id` is the current one, and was not known to be damaged.
  bool note_damage(std::uint64_t id, std::uint64_t block) {
    const std::lock_guard lock(mutex_);
    const Health before = health();
    if (before.id != id) return false;
    health_ = {id, block, true};
    return !before.damaged;
  }

  // Scrubbing has verified the blocks from `from` on, and continues at `next`.
  void note_verified(std::uint64_t id, std::uint64_t from, std::uint64_t next) {
    const std::lock_guard lock(mutex_);
    const Health before = health();
    if (before.id != id || before.next_block != from) return;  // a reader has met damage meanwhile
    health_ = {id, next, false};
  }

 private:
  struct Health {
    std::optional<std::uint64_t> id{};
    std::uint64_t next_block = 0;
    bool damaged = false;
  };

  Health health() const {
    const auto meta = get();
    if (!meta) return {};
    return health_.id == meta->id ? health_ : Health{meta->id};
  }

  const CurrentVersion& current_;
  mutable std::mutex mutex_;
  Health health_{};
};

}  // namespace varve::inline v0::detail
