#include "varve/handler_queue.hpp"

#include <unistd.h>

#include <cerrno>
#include <list>
#include <mutex>
#include <tuple>

#include "platform/platform.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"

namespace varve::inline v0 {

// No handler is called or destroyed under the mutex, because either may close a log.
struct HandlerQueue::State {
  using Calls = std::list<Call>;

  // The caller holds the mutex. Results that arrive before the next run() share one wake-up.
  void signal() noexcept {
    const std::uint64_t one = 1;
    if (descriptor >= 0 && !signaled) signaled = ::write(writer, &one, sizeof one) > 0;
  }

  std::mutex mutex;
  Calls calls;
  int descriptor = -1;  // -1 once the queue is destroyed
  int writer = -1;      // makes `descriptor` readable, and may equal it
  bool signaled = false;
  bool lost = false;
};

Result<HandlerQueue> HandlerQueue::open() {
  auto state = std::make_shared<State>();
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
  const std::lock_guard lock(state_->mutex);
  discarded.swap(state_->calls);
  if (state_->writer != state_->descriptor) ::close(state_->writer);
  ::close(std::exchange(state_->descriptor, -1));
}

int HandlerQueue::descriptor() const noexcept { return state_->descriptor; }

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
  // Also after a handler has thrown.
  const auto rearm = [&lock](State* queue) {
    if (!lock.owns_lock()) lock.lock();
    std::uint64_t ignored = 0;
    if (queue->descriptor >= 0 && std::exchange(queue->signaled, false))
      std::ignore = ::read(queue->descriptor, &ignored, sizeof ignored);
    if (!queue->calls.empty()) queue->signal();  // a new edge, for EPOLLET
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
  if (std::exchange(state->lost, false))
    return detail::system_error(ENOMEM, "HandlerQueue: a result was discarded");
  return count;
}

}  // namespace varve::inline v0
