// Handover: passes the records of a subscription to the probe, one for each request.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "source.hpp"

namespace varve::probe {

class Handover {
 public:
  // For the handler. Returns when the record was taken.
  bool give(Step step) {
    std::unique_lock lock(mutex_);
    offered_ = std::move(step);
    changed_.notify_all();
    changed_.wait(lock, [this] { return !offered_ || is_draining_; });
    return true;
  }

  std::optional<Step> take() {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, patience, [this] { return offered_.has_value(); });
    changed_.notify_all();
    return std::exchange(offered_, std::nullopt);
  }

  // Lets the handler return, so that the subscription can be destroyed.
  void drain() {
    const std::lock_guard lock(mutex_);
    is_draining_ = true;
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Step> offered_;
  bool is_draining_ = false;
};

}  // namespace varve::probe
