// CurrentCheckpoint: the checkpoint of an open log, and what is known about its integrity.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/checkpoint/checkpoint_format.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Unlike the manifest's lock, its lock is never held while the disk is used.
class CurrentCheckpoint {
 public:
  std::optional<CheckpointMeta> get() const {
    const std::lock_guard lock(mutex_);
    return meta_;
  }

  // The caller moves the watermarks and publishes the segments before it releases the returned
  // lock. So whoever finds a checkpoint also finds the records after it, and whoever finds records
  // missing also finds the checkpoint that replaces them.
  std::unique_lock<std::mutex> set(const std::optional<CheckpointMeta>& meta) {
    std::unique_lock lock(mutex_);
    if (!meta || !is(meta->id)) {
      next_block_ = 0;
      damaged_ = false;
    }
    meta_ = meta;
    return lock;
  }

  // Whether damage was found, and that block has not been read successfully since.
  bool is_damaged() const {
    const std::lock_guard lock(mutex_);
    return damaged_;
  }

  // The block that scrubbing verifies next: the damaged one, if there is one.
  std::uint64_t next_block() const {
    const std::lock_guard lock(mutex_);
    return next_block_;
  }

  // Returns true if checkpoint `id` is the current one, and was not known to be damaged.
  bool note_damage(std::uint64_t id, std::uint64_t block) {
    const std::lock_guard lock(mutex_);
    if (!is(id)) return false;
    next_block_ = block;
    return !std::exchange(damaged_, true);
  }

  // Scrubbing has verified the blocks from `from` on, and continues at `next`.
  void note_verified(std::uint64_t id, std::uint64_t from, std::uint64_t next) {
    const std::lock_guard lock(mutex_);
    if (!is(id) || next_block_ != from) return;  // a reader has met damage meanwhile
    next_block_ = next;
    damaged_ = false;
  }

 private:
  bool is(std::uint64_t id) const noexcept { return meta_ && meta_->id == id; }

  mutable std::mutex mutex_;
  std::optional<CheckpointMeta> meta_{};
  std::uint64_t next_block_ = 0;
  bool damaged_ = false;
};

}  // namespace varve::inline v0::detail
