// TroubledVolume: a node's directory in which writes can fail or be slow.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/stream/volume.hpp"

namespace varve::test {

class TroubledVolume final : public stream::Volume {
 public:
  // Writes fail only in the folders whose names begin with `prefix`.
  TroubledVolume(const std::filesystem::path& directory, std::string prefix)
      : TroubledVolume(stream::open_file_volume(directory).value(), std::move(prefix)) {}
  TroubledVolume(std::shared_ptr<stream::Volume> inner, std::string prefix)
      : inner_(std::move(inner)), prefix_(std::move(prefix)) {}

  void fail_writes() {
    const std::lock_guard lock(mutex_);
    failing_ = true;
    for (const auto& folder : folders_) folder->inject(read_only());
  }
  void heal() {
    const std::lock_guard lock(mutex_);
    failing_ = false;
    for (const auto& folder : folders_) folder->clear_faults();
  }

  // The next change of a log's named pins takes that long.
  void delay_pins(std::chrono::milliseconds delay) { pins_delay_ = delay; }

  void set_space(std::uint64_t capacity, std::uint64_t available) {
    const std::lock_guard lock(mutex_);
    space_ = {capacity, available, available};
  }
  std::optional<std::filesystem::space_info> disk_space() const override {
    const std::lock_guard lock(mutex_);
    return space_;
  }

  std::string describe() const override { return inner_->describe(); }
  Result<std::shared_ptr<StorageBackend>> open(std::string_view name, bool create) override {
    VARVE_TRY_ASSIGN(auto folder, inner_->open(name, create));
    if (!name.starts_with(prefix_)) return folder;
    const std::lock_guard lock(mutex_);
    const auto faulty = folders_.emplace_back(std::make_shared<FaultyStorage>(folder));
    faulty->on_call([this](StorageOp op, std::string_view file) {
      if (op == StorageOp::write && file == detail::pins_new_name)
        std::this_thread::sleep_for(pins_delay_.exchange({}));
    });
    if (failing_) faulty->inject(read_only());
    return std::shared_ptr<StorageBackend>(faulty);
  }
  Result<void> remove(std::string_view name) override { return inner_->remove(name); }
  Result<void> rename(std::string_view name, std::string_view to) override {
    return renames ? inner_->rename(name, to) : Volume::rename(name, to);
  }

  bool renames = true;

 private:
  static Fault read_only() {
    return {.ops = {StorageOp::allocate, StorageOp::write},
            .times = UINT64_MAX / 2,
            .error = std::make_error_code(std::errc::read_only_file_system)};
  }

  const std::shared_ptr<stream::Volume> inner_;
  const std::string prefix_;
  std::atomic<std::chrono::milliseconds> pins_delay_{};
  mutable std::mutex mutex_;
  std::optional<std::filesystem::space_info> space_;
  std::vector<std::shared_ptr<FaultyStorage>> folders_;
  bool failing_ = false;
};

}  // namespace varve::test
