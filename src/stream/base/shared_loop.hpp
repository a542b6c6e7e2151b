// A loop that a second worker helps with.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <mutex>

#include "stream/base/executor.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::stream {

// Calls `step` with each index below `count`, on this thread and on a worker if one is free. It never
// waits for a worker to start. Returns false if a step has thrown.
template <class Step>
bool run_shared_loop(Executor& executor, std::size_t count, const Step& step) {
  struct State {
    std::atomic<std::size_t> next{0};
    std::atomic<bool> good{true};
    std::mutex helping;
  };
  const auto state = std::make_shared<State>();
  // A helper that starts late finds no index, so it does not use `step`.
  const auto run = [state, count, call = &step] {
    for (std::size_t index = state->next++; index < count; index = state->next++)
      if (!detail::guarded([&] { (*call)(index); })) state->good = false;
  };
  if (count > 1) {
    executor.post([state, run] {
      const std::lock_guard lock(state->helping);
      run();
    });
  }
  run();
  const std::lock_guard helped(state->helping);
  return state->good;
}

}  // namespace varve::inline v0::stream
