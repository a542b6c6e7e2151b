// CheckpointReserve: the spare file that holds the disk space of the next checkpoint.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/policy/reuse.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/detail/store/spare_file.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Its lock is taken after all but that of Tasks.
class CheckpointReserve {
 public:
  // Borrows all three.
  CheckpointReserve(StorageBackend& storage, const Options& options, const CurrentVersion& current)
      : storage_(storage), options_(options), current_(current) {}

  // Gets the space. Appends call it before they take any. Fails only with
  // Options::checkpoint_reserve_bytes.
  Result<void> keep() {
    const State state = state_.load(std::memory_order_relaxed);
    return state == State::missing || (state == State::not_yet && is_time_to_look())
               ? renew()
               : Result<void>();
  }

  // The same before a new segment. It also enlarges a reserve that was made on a short disk.
  Result<void> renew();

  // The log needs a reserve even before its first checkpoint, and its state may have grown by the
  // `record_bytes` since the last one.
  void expect_checkpoints(std::uint64_t record_bytes = 0);

  // Renames the reserve to `name`, and returns whether there was one. If so, end_loan() must follow
  // before any of its space is freed.
  bool lend(const std::string& name);
  void end_loan() noexcept {
    const std::lock_guard lock(mutex_);
    is_lent_ = false;
    state_ = State::missing;
  }

  // After a checkpoint was replaced or given up. Its file becomes the reserve if no new one fits,
  // because a full disk may not give back what was just deleted.
  void release(const std::optional<CheckpointMeta>& old);

  // Deletes a reserve that is kept only in case the log ever stores a checkpoint, and returns whether
  // there was one. The next append renews it.
  bool give_up() {
    const std::lock_guard lock(mutex_);
    if (is_lent_ || is_retired_ || is_needed() || !storage_.remove(checkpoint_spare_name))
      return false;
    state_ = State::missing;
    return true;
  }

  // The last step of closing. The file may then belong to another writer.
  void retire() {
    const std::lock_guard lock(mutex_);
    is_retired_ = true;
  }

 private:
  enum class State : std::uint8_t {
    missing,
    not_yet,  // none is needed until the disk runs low
    partial,
    complete,  // all that is needed, which may be none
  };

  bool is_time_to_look() noexcept {
    const std::int64_t second = now_ms(options_.environment.get(), Precision::tick) / 1000;
    return looked_second_.exchange(second, std::memory_order_relaxed) != second;
  }

  // These need mutex_.
  bool is_needed() const {
    return current_.facts()->checkpoint || options_.checkpoint_reserve_bytes != 0 ||
           expected_growth_ != 0;
  }
  std::optional<State> without_reserve() const;
  Result<void> grow();

  StorageBackend& storage_;
  const Options& options_;
  const CurrentVersion& current_;
  std::atomic<State> state_{State::missing};
  std::atomic<std::int64_t> looked_second_{0};
  std::atomic<std::uint64_t> expected_growth_{0};  // zero: no checkpoint is expected

  std::mutex mutex_;
  bool is_lent_ = false;
  bool is_retired_ = false;
};

inline Result<void> CheckpointReserve::renew() {
  if (state_.load(std::memory_order_relaxed) == State::complete) return {};
  const std::lock_guard lock(mutex_);
  auto grown = grow();
  if (grown || options_.checkpoint_reserve_bytes == 0) return {};
  if (grown.error() != Errc::no_space) return grown;
  return advised(without_advice(grown.error()),
                 "; the log keeps the space for its next checkpoint: store one, free disk space, "
                 "or lower Options::checkpoint_reserve_bytes");
}

inline void CheckpointReserve::expect_checkpoints(std::uint64_t record_bytes) {
  // In steps, and at least half a step ahead.
  const std::uint64_t steps = (record_bytes + small_file_bytes / 2) / small_file_bytes + 1;
  if (expected_growth_ >= steps * small_file_bytes) return;
  const std::lock_guard lock(mutex_);
  expected_growth_ = steps * small_file_bytes;
  (void)grow();
}

inline bool CheckpointReserve::lend(const std::string& name) {
  const std::lock_guard lock(mutex_);
  if (is_lent_ || is_retired_) return false;
  if (state_ == State::missing) (void)grow();  // a smaller one helps too
  const auto renamed = storage_.rename(checkpoint_spare_name, name);
  // A large directory may need a block for any new name. The checkpoint then gets the freed space.
  if (!renamed && renamed.error() == Errc::no_space) (void)storage_.remove(checkpoint_spare_name);
  return is_lent_ = renamed.has_value();
}

inline void CheckpointReserve::release(const std::optional<CheckpointMeta>& old) {
  const auto current = current_.facts()->checkpoint;
  if (old && current && old->id == current->id) return;
  const std::lock_guard lock(mutex_);
  if (expected_growth_ != 0) expected_growth_ = small_file_bytes;
  const bool renews = !is_lent_ && !is_retired_;
  if (renews && without_reserve()) (void)storage_.remove(checkpoint_spare_name);
  if (old && (!renews || grow() || !recycle_checkpoint(storage_, old->name())))
    (void)storage_.remove(old->name());  // if that fails, opening does it
  if (renews) (void)grow();
}

// The state of a log that needs no reserve now. Any log may store a first checkpoint, but one with
// Options::reserve_bytes is one of too many to keep space for that.
inline std::optional<CheckpointReserve::State> CheckpointReserve::without_reserve() const {
  if (is_retired_) return State::complete;
  if (is_needed()) return std::nullopt;
  const auto available = options_.reserve_bytes == 0 ? storage_.available_bytes() : std::nullopt;
  if (!available) return State::complete;
  return *available < ample_bytes ? std::nullopt : std::optional(State::not_yet);
}

// No sync is needed, because opening does this too.
inline Result<void> CheckpointReserve::grow() {
  if (is_lent_) return Error(Errc::no_space, "the disk is full");
  const std::optional<State> unneeded = without_reserve();
  state_ = unneeded.value_or(State::missing);
  if (unneeded) return {};
  const auto reserve = [&](std::uint64_t state) {
    // The headers of the blocks and encryption add less than 1/256.
    return reserve_file(storage_, checkpoint_spare_name,
                        std::min(whole_pages(state + state / 256 + 4096), position_max));
  };
  const auto current = current_.facts()->checkpoint;
  const std::uint64_t state = current ? current->bytes : 0;
  VARVE_TRY(reserve(state));
  if (options_.checkpoint_reserve_bytes != 0) {
    VARVE_TRY(reserve(state + std::min(options_.checkpoint_reserve_bytes, position_max)));
    state_ = State::complete;
    return {};
  }
  // By default the state may grow by a quarter or like the log, as far as the disk can spare that.
  const std::uint64_t spared = storage_.available_bytes().value_or(0) / 16;
  const std::uint64_t growth = std::max({state / 4, small_file_bytes, expected_growth_.load()});
  const bool has_grown = reserve(state + std::min(growth, spared)).has_value();
  state_ = has_grown && spared >= growth ? State::complete : State::partial;
  return {};
}

}  // namespace varve::inline v0::detail
