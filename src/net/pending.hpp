// Pending: what a thread waits for that has asked another one.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <system_error>
#include <utility>

#include "varve/result.hpp"

namespace varve::inline v0::net {

template <class T>
class Pending {
 public:
  // `dropped`: the answer where all copies of answer() were dropped, for want of memory to use
  // them: nobody waits in vain.
  explicit Pending(Error dropped = Error(std::make_error_code(std::errc::not_enough_memory)))
      : dropped_(std::move(dropped)) {}

  // For whoever is asked, who may copy it.
  std::function<void(Result<T>)> answer() const {
    return [asked = std::shared_ptr<Asked>(new Asked{state_, dropped_})](Result<T> result) {
      asked->state->set(std::move(result));
    };
  }

  Result<T> get() const {
    std::unique_lock lock(state_->mutex);
    state_->there.wait(lock, [this] { return state_->result.has_value(); });
    return *std::move(state_->result);
  }
  Result<T> get(std::chrono::milliseconds timeout, const char* timeout_context) const {
    constexpr std::chrono::hours longest{24 * 365};  // more would not fit a clock
    std::unique_lock lock(state_->mutex);
    if (!state_->there.wait_for(lock, std::min<std::chrono::milliseconds>(timeout, longest),
                                [this] { return state_->result.has_value(); }))
      return Error(Errc::timed_out, timeout_context);
    return *std::move(state_->result);
  }

 private:
  struct State {
    void set(Result<T> answer) {
      {
        const std::lock_guard lock(mutex);
        if (!result) result = std::move(answer);
      }
      there.notify_one();
    }

    std::mutex mutex{};
    std::condition_variable there{};
    std::optional<Result<T>> result{};
  };
  struct Asked {
    std::shared_ptr<State> state;
    Error dropped;
    ~Asked() { state->set(std::move(dropped)); }
  };

  std::shared_ptr<State> state_ = std::make_shared<State>();
  Error dropped_;
};

}  // namespace varve::inline v0::net
