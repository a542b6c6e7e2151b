// Turns: runs slow work of many strands one piece at a time, so that it takes only one worker.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

// Any thread. It must live until the executor has stopped.
class VARVE_EXPORT Turns {
 public:
  // The next turn begins when the last copy of this is destroyed.
  using Turn = std::shared_ptr<void>;

  explicit Turns(Executor& executor) : executor_(executor) {}

  // Calls `begin` on a worker, once all earlier turns have ended.
  void take(std::function<void(Turn)> begin);

 private:
  void begin_next();

  Executor& executor_;
  std::mutex mutex_;
  std::deque<std::function<void(Turn)>> waiting_;
  bool is_taken_ = false;
};

}  // namespace varve::inline v0::stream
