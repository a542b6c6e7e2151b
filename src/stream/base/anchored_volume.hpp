// AnchoredVolume: a running broker's directory, which must not be taken for a new one once it has
// been emptied.
#pragma once

#include <atomic>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>

#include "varve/detail/base/log_file.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// The anchor is the open table that identifies the directory. While it is missing, no folder can be
// opened or created, so the disk counts as failed. Any thread.
class AnchoredVolume final : public Volume {
 public:
  // An emptied node of a cluster may start again, because it gets the records from the others.
  enum class NextStart : std::uint8_t { allowed, refused };

  AnchoredVolume(std::shared_ptr<Volume> inner, std::string anchor, NextStart next_start)
      : inner_(std::move(inner)), anchor_(std::move(anchor)), next_start_(next_start) {}

  // Before the anchor is opened. Fails after NextStart::refused, unless the anchor is back.
  static Result<void> check_start(Volume& volume, std::string_view anchor) {
    if (!volume.open(marker, false)) return {};
    if (!is_missing(volume, anchor)) return volume.remove(marker);
    return Error(varve::Errc::corrupt,
                 "the files in " + volume.describe() +
                     " were deleted while the broker ran; restore a backup, or delete the "
                     "directory to start a new broker whose offsets begin at 0");
  }

  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    VARVE_TRY(require_anchor());
    return inner_->open(folder, create);
  }
  Result<void> remove(std::string_view folder) override {
    if (folder == anchor_) is_released_ = true;
    return inner_->remove(folder);
  }
  Result<void> rename(std::string_view folder, std::string_view to) override {
    return inner_->rename(folder, to);
  }
  std::string describe() const override { return inner_->describe(); }
  std::optional<std::filesystem::space_info> disk_space() const override {
    return inner_->disk_space();
  }
  std::optional<std::uint64_t> used_bytes() const override { return inner_->used_bytes(); }
  std::string boot_id() const override { return inner_->boot_id(); }

 private:
  static constexpr const char* marker = "_emptied";

  // Other errors are left to whoever uses the disk.
  static bool is_missing(Volume& volume, std::string_view anchor) {
    const auto storage = volume.open(anchor, false);
    if (!storage) return detail::is_missing(storage.error());
    return !detail::may_hold_log(**storage);
  }

  Result<void> require_anchor() const {
    if (is_released_ || !is_missing(*inner_, anchor_)) return {};
    if (next_start_ == NextStart::refused) (void)inner_->open(marker, true);
    return detail::system_error(ESTALE, "the files in " + describe() +
                                            " were deleted while the broker ran; stop it, and "
                                            "restore or replace its directory");
  }

  const std::shared_ptr<Volume> inner_;
  const std::string anchor_;
  const NextStart next_start_;
  std::atomic<bool> is_released_{false};  // the broker has removed the anchor itself
};

}  // namespace varve::inline v0::stream
