// How the parts of a replica report a failure, and how they defer callbacks.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "varve/error.hpp"

namespace varve::inline v0::raft {

inline constexpr std::uint64_t full_disk_retry_ms = 200;

class ReplicaControl {
 public:
  virtual bool failed() const noexcept = 0;
  // Stops the replica until it is reopened. It sends and stores nothing more.
  virtual void fail(Error error) = 0;
  // Like fail(), but allocates nothing.
  virtual void lack_memory() noexcept = 0;
  // Acts on everything that has changed and runs the completions. Must follow each event.
  virtual void settle() = 0;

  // A checked invariant. Unless it holds, the replica fails and the caller must leave out its step.
  bool ensure(bool holds, const char* rule) noexcept {
    if (holds) return true;
    try {
      fail({std::make_error_code(std::errc::state_not_recoverable),
            std::string("the replica violates the rule that ") + rule +
                "; report this as a bug in varve"});
    } catch (...) {
      lack_memory();
    }
    return false;
  }

 protected:
  ~ReplicaControl() = default;
};

// Callbacks that run once the replica's state is consistent and libraft is off the stack.
class Completions {
 public:
  explicit Completions(ReplicaControl& control) noexcept : control_(control) {}

  // Also called from within libraft, which no exception may pass.
  void post(auto call) noexcept {
    try {
      calls_.push_back(std::move(call));
    } catch (...) {
      control_.lack_memory();
    }
  }

  bool empty() const noexcept { return calls_.empty(); }

  // Runs the callbacks posted so far. Those that they post wait for the next call.
  void run() {
    constexpr std::size_t kept_calls_max = 8;
    auto calls = std::exchange(calls_, std::exchange(spare_, {}));
    for (auto& call : calls) call();
    calls.clear();
    if (calls.capacity() <= kept_calls_max) spare_ = std::move(calls);
  }

 private:
  ReplicaControl& control_;
  std::vector<std::function<void()>> calls_;
  std::vector<std::function<void()>> spare_;  // empty; only its memory is kept
};

}  // namespace varve::inline v0::raft
