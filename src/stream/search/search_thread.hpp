// SearchThread: runs the steps of searches in turn, at a low priority.
#pragma once

#include <unistd.h>

#include <functional>
#include <utility>

#include "common/worker.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::stream {

// Callbacks share it, because the broker may call them after the server has stopped.
class SearchThread {
 public:
  // These two are for the owner, and may be repeated. stop() waits for the running step.
  Result<void> start() { return worker_.start("varve-search", &lower_priority); }
  void stop() { worker_.stop_and_discard(); }

  // From any thread. Drops the step after stop(). A step may throw.
  void post(std::function<void()> step) {
    worker_.run([step = std::move(step)] { (void)detail::guarded(step); });
  }

 private:
  static void lower_priority() {
#ifdef __linux__  // elsewhere it would apply to the whole process
    [[maybe_unused]] const int priority = ::nice(10);
#endif
  }

  common::Worker worker_;
};

}  // namespace varve::inline v0::stream
