// The result of a call that reports through a callback.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <vector>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "varve/result.hpp"

namespace varve::test {

template <class T>
class Outcome {
 public:
  std::function<void(Result<T>)> done() const {
    return [state = state_](Result<T> result) {
      const std::lock_guard lock(state->mutex);
      state->results.push_back(std::move(result));
    };
  }
  std::size_t calls() const {
    const std::lock_guard lock(state_->mutex);
    return state_->results.size();
  }
  Result<T> get() const {
    REQUIRE(comes_true([&] { return calls() > 0; }));
    const std::lock_guard lock(state_->mutex);
    REQUIRE(state_->results.size() == 1);
    return state_->results.front();
  }

 private:
  struct State {
    std::mutex mutex;
    std::vector<Result<T>> results;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Calls start(done) and waits for the result.
template <class T>
Result<T> result_of_call(const auto& start) {
  const Outcome<T> outcome;
  start(outcome.done());
  return outcome.get();
}

}  // namespace varve::test
