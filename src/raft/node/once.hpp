// once: makes sure that a callback is called exactly once.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "varve/detail/base/guard.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::raft {

// Returns a callback that passes its first result to `done`, which may be empty. If all its copies
// are destroyed unused, `done` gets `dropped`. Exceptions from `done` are ignored.
template <class T, class Done>
std::function<void(Result<T>)> once(Done done, Errc dropped) {
  struct State {
    State(Done with, Errc otherwise) : done(std::move(with)), dropped(otherwise) {}
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State() { finish(dropped); }

    void finish(Result<T> result) noexcept {
      if (const Done call = std::exchange(done, nullptr))
        detail::guarded([&] { call(std::move(result)); });
    }
    Done done;
    Errc dropped;
  };
  return [state = std::make_shared<State>(std::move(done), dropped)](Result<T> result) {
    state->finish(std::move(result));
  };
}

}  // namespace varve::inline v0::raft
