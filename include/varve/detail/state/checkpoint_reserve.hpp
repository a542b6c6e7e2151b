// CheckpointReserve: the spare file that holds the disk space of the next checkpoint.
#pragma once

#include <algorithm>
#include <cstdint>
#include <mutex>
#include <string>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/current_checkpoint.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Does nothing without Options::checkpoint_reserve_bytes. Thread-safe. The caller makes sure that
// the log still has its lock.
class CheckpointReserve {
 public:
  // `storage` and `checkpoint` outlive it.
  CheckpointReserve(StorageBackend& storage, const CurrentCheckpoint& checkpoint,
                    const Options& options) noexcept
      : storage_(storage),
        checkpoint_(checkpoint),
        growth_bytes_(std::min(options.checkpoint_reserve_bytes, position_max)) {}

  bool is_kept() const noexcept { return growth_bytes_ != 0; }

  // Creates or enlarges the spare, unless a checkpoint is being written into it. A new segment needs
  // this to succeed, so appends cannot take the space that a checkpoint has given back.
  Result<void> renew() {
    if (!is_kept()) return {};
    const std::lock_guard lock(mutex_);
    if (is_lent_) return {};
    const std::uint64_t wanted = wanted_bytes();
    auto grown = grow_to(wanted);
    if (grown || grown.error() != Errc::no_space) return grown;
    return advised(without_advice(grown.error()),
                   "; the log keeps " + std::to_string(wanted) +
                       " bytes for its next checkpoint: store one, free disk space, or lower "
                       "Options::checkpoint_reserve_bytes");
  }

  // Renames the spare to `name`, and returns whether there was one. If so, end_loan() must follow.
  bool lend(const std::string& name) {
    const std::lock_guard lock(mutex_);
    if (is_lent_) return false;
    is_lent_ = storage_.rename(checkpoint_spare_name, name).has_value();
    return is_lent_;
  }
  void end_loan() noexcept {
    const std::lock_guard lock(mutex_);
    is_lent_ = false;
  }

 private:
  // The headers of the blocks and encryption add less than 1/256.
  std::uint64_t wanted_bytes() const {
    const auto current = checkpoint_.get();
    const std::uint64_t state = growth_bytes_ + (current ? current->bytes : 0);
    return std::min(whole_pages(state + state / 256 + 4096), position_max);
  }

  // No sync is needed, because opening renews the spare.
  Result<void> grow_to(std::uint64_t bytes) {
    const auto status = storage_.stat(checkpoint_spare_name);
    if (status && status->size >= bytes) return {};
    if (!status && !is_missing(status.error())) return status.error();
    VARVE_TRY_ASSIGN(const auto file, storage_.open(checkpoint_spare_name,
                                                    status ? OpenMode::write : OpenMode::create));
    return file->allocate(bytes);
  }

  StorageBackend& storage_;
  const CurrentCheckpoint& checkpoint_;
  const std::uint64_t growth_bytes_;
  std::mutex mutex_;  // of the spare's name
  bool is_lent_ = false;
};

}  // namespace varve::inline v0::detail
