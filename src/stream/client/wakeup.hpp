// Wakeup: tells the watch of a Consumer that the consumer has work.
#pragma once

#include <future>
#include <memory>
#include <mutex>
#include <utility>

#include "stream/api/common.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0::stream {

// Returns a callback that makes `future` ready.
template <class T>
Done<T> complete_future(std::future<T>& future) {
  auto promise = std::make_shared<std::promise<T>>();
  future = promise->get_future();
  return [promise](T value) { promise->set_value(std::move(value)); };
}

// A flag that is raised at first. Thread-safe; it must be owned by a shared_ptr.
class Wakeup : public std::enable_shared_from_this<Wakeup> {
 public:
  void raise();
  void lower();

  // Calls `ready` when the flag is raised, or after `longest`, on a thread that all consumers of the
  // process share. An earlier watch then only waits for its time.
  Result<Watch> watch(Millis longest, WatchHandler ready);

  // Returns a callback that makes `future` ready and then raises the flag.
  template <class T>
  Done<T> complete(std::future<T>& future) {
    return [done = complete_future(future), self = shared_from_this()](T value) {
      done(std::move(value));
      self->raise();
    };
  }

 private:
  class Waiter;

  std::mutex mutex_;
  bool raised_ = true;
  std::shared_ptr<Waiter> waiter_;
};

template <class T>
bool has_result(const std::future<T>& future) {
  return future.valid() && future.wait_for(Millis(0)) == std::future_status::ready;
}

}  // namespace varve::inline v0::stream
