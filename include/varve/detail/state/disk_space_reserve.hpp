// DiskSpace: the spare file that holds the space of the next checkpoint.
#pragma once

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/state/disk_space.hpp"

namespace varve::inline v0::detail {

inline Result<void> DiskSpace::keep_reserve() {
  if (has_reserve_.load(std::memory_order_relaxed)) return {};
  const std::lock_guard lock(reserve_mutex_);
  auto grown = grow_reserve();
  if (grown || options_.checkpoint_reserve_bytes == 0) return {};
  if (grown.error() != Errc::no_space) return grown;
  return advised(without_advice(grown.error()),
                 "; the log keeps the space for its next checkpoint: store one, free disk space, "
                 "or lower Options::checkpoint_reserve_bytes");
}

inline Result<void> DiskSpace::renew_reserve() {
  if (is_reserve_short_.exchange(false)) has_reserve_ = false;
  return keep_reserve();
}

inline void DiskSpace::expect_checkpoints(std::uint64_t record_bytes) {
  // In steps, and at least half a step ahead.
  const std::uint64_t steps = (record_bytes + small_file_bytes / 2) / small_file_bytes + 1;
  if (expected_growth_ >= steps * small_file_bytes) return;
  const std::lock_guard lock(reserve_mutex_);
  expected_growth_ = steps * small_file_bytes;
  if (!is_lent_) (void)grow_reserve();
}

inline bool DiskSpace::lend_reserve(const std::string& name) {
  const std::lock_guard lock(reserve_mutex_);
  if (is_lent_ || is_retired_) return false;
  if (!has_reserve_) (void)grow_reserve();  // a smaller one helps too
  return is_lent_ = storage_.rename(checkpoint_spare_name, name).has_value();
}

inline void DiskSpace::end_loan() noexcept {
  const std::lock_guard lock(reserve_mutex_);
  has_reserve_ = is_lent_ = false;
}

inline void DiskSpace::release_checkpoint(const std::optional<CheckpointMeta>& old) {
  const auto current = current_.facts()->checkpoint;
  if (old && current && old->id == current->id) return;
  const std::lock_guard lock(reserve_mutex_);
  if (expected_growth_ != 0) expected_growth_ = small_file_bytes;
  const bool renews = !is_lent_ && !is_retired_;
  if (renews && !current && options_.checkpoint_reserve_bytes == 0 && expected_growth_ == 0)
    (void)storage_.remove(checkpoint_spare_name);
  if (old && (!renews || grow_reserve() || !recycle_checkpoint(storage_, old->name())))
    (void)storage_.remove(old->name());  // if that fails, opening does it
  if (renews) (void)grow_reserve();
}

inline void DiskSpace::retire() {
  free_now();
  const std::lock_guard lock(reserve_mutex_);
  is_retired_ = true;
}

// No sync is needed, because opening does this too.
inline Result<void> DiskSpace::grow_reserve() {
  if (is_lent_) return Error(Errc::no_space, "the disk is full");
  const auto current = current_.facts()->checkpoint;
  const std::uint64_t asked = std::min(options_.checkpoint_reserve_bytes, position_max);
  has_reserve_ = is_retired_ || (!current && asked == 0 && expected_growth_ == 0);
  if (has_reserve_) return {};
  const auto reserve = [&](std::uint64_t state) {
    // The headers of the blocks and encryption add less than 1/256.
    return reserve_file(storage_, checkpoint_spare_name,
                        std::min(whole_pages(state + state / 256 + 4096), position_max));
  };
  const std::uint64_t state = current ? current->bytes : 0;
  VARVE_TRY(reserve(state));
  // By default the state may grow by a quarter or like the log, as far as the disk can spare that.
  const std::uint64_t spared = storage_.available_bytes().value_or(0) / 16;
  const std::uint64_t growth = std::max({state / 4, small_file_bytes, expected_growth_.load()});
  auto grown = reserve(state + (asked != 0 ? asked : std::min(growth, spared)));
  is_reserve_short_ = asked == 0 && (!grown || spared < growth);
  has_reserve_ = grown || asked == 0;
  return has_reserve_ ? Result<void>() : grown;
}

}  // namespace varve::inline v0::detail
