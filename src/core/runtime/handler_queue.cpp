#include "varve/handler_queue.hpp"

#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <list>
#include <mutex>
#include <tuple>

#include "platform/platform.hpp"
#include "runtime/thread_number.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"

namespace varve::inline v0 {

// No handler is called or destroyed under the mutex, because either may close a log.
struct HandlerQueue::State {
  using Calls = std::list<Call>;
  using Handlers = std::list<std::shared_ptr<void>>;

  // Owns one handler for its callbacks. The list node exists already, so releasing cannot fail.
  struct Owner {
    ~Owner() {
      if (state->process != detail::process_generation()) return;  // the mutex may be held for good
      const std::lock_guard lock(state->mutex);
      if (state->descriptor < 0 || state->loop_thread == detail::thread_number()) return;
      state->released.splice(state->released.end(), handler);
      state->signal();
    }

    std::shared_ptr<State> state;
    Handlers handler;
  };

  // The caller holds the mutex. Results that arrive before the next run() share one wake-up.
  void signal() noexcept {
    const std::uint64_t one = 1;
    if (descriptor >= 0 && !signaled) signaled = ::write(writer, &one, sizeof one) > 0;
  }

  const std::uint32_t process = detail::process_generation();
  std::mutex mutex;
  Calls calls;
  Handlers released;  // by other threads, for the loop to destroy
  std::uint64_t loop_thread = detail::thread_number();
  int descriptor = -1;  // -1 once the queue is destroyed
  int writer = -1;      // makes `descriptor` readable, and may equal it
  bool signaled = false;
  bool lost = false;
};

Result<HandlerQueue> HandlerQueue::open() {
  detail::watch_forks();
  auto state = detail::new_shared<State>();
  if (detail::platform::open_notifier(state->descriptor, state->writer) == 0)
    return HandlerQueue(std::move(state));
  const int error = errno;
  return detail::system_error(error, "HandlerQueue::open: create a descriptor");
}

HandlerQueue& HandlerQueue::operator=(HandlerQueue&& other) noexcept {
  HandlerQueue replaced(std::move(other));
  state_.swap(replaced.state_);
  return *this;
}

HandlerQueue::~HandlerQueue() {
  if (!state_) return;
  State::Calls discarded;
  State::Handlers released;
  const std::lock_guard lock(state_->mutex);
  discarded.swap(state_->calls);
  released.swap(state_->released);
  if (state_->writer != state_->descriptor) ::close(state_->writer);
  ::close(std::exchange(state_->descriptor, -1));
}

int HandlerQueue::descriptor() const noexcept { return state_->descriptor; }

std::shared_ptr<void> HandlerQueue::adopt(std::shared_ptr<void> handler) const {
  auto owner = detail::new_shared<State::Owner>();
  owner->state = state_;
  owner->handler.push_back(std::move(handler));
  return owner;
}

void HandlerQueue::post(State& state, const std::function<Call()>& bind) noexcept {
  State::Calls one;
  const bool bound = detail::guarded([&] { one.push_back(bind()); });
  const std::lock_guard lock(state.mutex);
  if (state.descriptor >= 0) state.calls.splice(state.calls.end(), one);
  if (!bound) state.lost = true;
  state.signal();
}

Result<std::size_t> HandlerQueue::run() {
  const std::shared_ptr<State> state = state_;  // a handler may destroy this object
  std::unique_lock lock(state->mutex);
  state->loop_thread = detail::thread_number();
  // Also after a handler has thrown.
  const auto rearm = [&lock](State* queue) {
    if (!lock.owns_lock()) lock.lock();
    std::uint64_t ignored = 0;
    if (queue->descriptor >= 0 && std::exchange(queue->signaled, false))
      std::ignore = ::read(queue->descriptor, &ignored, sizeof ignored);
    // A new edge, for EPOLLET.
    if (!queue->calls.empty() || !queue->released.empty()) queue->signal();
  };
  const std::unique_ptr<State, decltype(rearm)> at_exit(state.get(), rearm);
  std::size_t count = 0;
  for (const std::size_t due = state->calls.size(); count < due && !state->calls.empty(); ++count) {
    State::Calls next;
    next.splice(next.end(), state->calls, state->calls.begin());
    lock.unlock();
    next.front()();
    next.clear();
    lock.lock();
  }
  if (State::Handlers released = std::exchange(state->released, {}); !released.empty()) {
    lock.unlock();
    released.clear();
    lock.lock();
  }
  if (std::exchange(state->lost, false))
    return detail::system_error(ENOMEM, "HandlerQueue: a result was discarded");
  return count;
}

}  // namespace varve::inline v0
