// Failure: the first error after which a log takes no more appends, or a subscription goes on no
// more. Set once.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>

#include "varve/detail/base/guard.hpp"
#include "varve/error.hpp"

namespace varve::inline v0::detail {

class Failure {
 public:
  bool happened() const noexcept { return happened_.load(std::memory_order_acquire); }

  // True for the one caller whose error it became.
  bool set(const Error& error) {
    const std::lock_guard lock(mutex_);
    if (error_) return false;
    // Even if there is no memory for the text: that it happened must not be lost.
    if (!guarded([&] { error_.emplace(error); })) error_.emplace(error.code());
    happened_.store(true, std::memory_order_release);
    return true;
  }

  Error cause() const {
    const std::lock_guard lock(mutex_);
    return *error_;
  }

  // What an append is answered from then on.
  Error answer() const {
    const std::lock_guard lock(mutex_);
    return {Errc::failed, error_->message()};
  }

 private:
  std::atomic<bool> happened_{false};
  mutable std::mutex mutex_;
  std::optional<Error> error_;
};

}  // namespace varve::inline v0::detail
