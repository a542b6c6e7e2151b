// TroubledVolume: a node's directory in which writes can fail or be slow, and removals can stall.
#pragma once

#include <atomic>
#include <chrono>
#include <future>
#include <mutex>
#include <thread>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/stream/volume.hpp"

namespace varve::test {

class TroubledVolume final : public stream::Volume {
 public:
  using Stall = std::promise<void>;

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

  // Removals of folders wait for as long as the result lives.
  [[nodiscard]] Stall stall_removals() {
    Stall stall;
    const std::lock_guard lock(mutex_);
    stall_end_ = stall.get_future();
    return stall;
  }
  bool is_stalled() const { return stalled_; }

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
  Result<void> remove(std::string_view name) override {
    std::unique_lock lock(mutex_);
    const std::shared_future<void> end = stall_end_;
    lock.unlock();
    if (end.valid()) {
      stalled_ = true;
      end.wait();
      stalled_ = false;
    }
    return inner_->remove(name);
  }
  Result<void> rename(std::string_view name, std::string_view to) override {
    return inner_->rename(name, to);
  }

 private:
  static Fault read_only() {
    return {.ops = {StorageOp::allocate, StorageOp::write},
            .times = UINT64_MAX / 2,
            .error = std::make_error_code(std::errc::read_only_file_system)};
  }

  const std::shared_ptr<stream::Volume> inner_;
  const std::string prefix_;
  std::atomic<bool> stalled_{false};
  std::atomic<std::chrono::milliseconds> pins_delay_{};
  std::mutex mutex_;
  std::vector<std::shared_ptr<FaultyStorage>> folders_;
  bool failing_ = false;
  std::shared_future<void> stall_end_;
};

}  // namespace varve::test
