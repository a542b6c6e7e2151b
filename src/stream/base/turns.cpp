#include "stream/base/turns.hpp"

#include <utility>

#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::stream {

void Turns::take(std::function<void(Turn)> begin) {
  std::unique_lock lock(mutex_);
  waiting_.push_back(std::move(begin));
  if (std::exchange(is_taken_, true)) return;
  lock.unlock();
  begin_next();
}

// Without memory for the task, the next take() continues.
void Turns::begin_next() {
  const auto run = [this] {
    std::unique_lock lock(mutex_);
    is_taken_ = !waiting_.empty();
    if (!is_taken_) return;
    const std::function<void(Turn)> begin = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    begin(Turn(nullptr, [this](void*) { begin_next(); }));
  };
  if (detail::guarded([&] { executor_.post(run); })) return;
  const std::lock_guard lock(mutex_);
  is_taken_ = false;
}

}  // namespace varve::inline v0::stream
