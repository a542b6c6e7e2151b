#include "varve/handler_queue.hpp"

#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <list>
#include <mutex>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"

namespace varve::inline v0 {

// No handler is called or destroyed under the mutex, because either may close a log.
struct HandlerQueue::State {
  using Calls = std::list<Call>;

  // The caller holds the mutex. Results that arrive before the next run() share one wake-up.
  void signal() noexcept {
    if (descriptor >= 0 && !std::exchange(signaled, true)) (void)::eventfd_write(descriptor, 1);
  }

  std::mutex mutex;
  Calls calls;
  int descriptor = -1;  // -1 once the queue is destroyed
  bool signaled = false;
  bool lost = false;
};

Result<HandlerQueue> HandlerQueue::open() {
  auto state = std::make_shared<State>();
  state->descriptor = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (state->descriptor >= 0) return HandlerQueue(std::move(state));
  const int error = errno;
  return detail::system_error(error, "HandlerQueue::open: eventfd");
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
    eventfd_t ignored = 0;
    if (queue->descriptor >= 0 && std::exchange(queue->signaled, false))
      (void)::eventfd_read(queue->descriptor, &ignored);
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
