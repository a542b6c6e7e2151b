// TaskGroup: hands the work of one request to the broker's threads as one task.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "varve/export.hpp"

namespace varve::inline v0::stream {

class Executor;

// While it lives, the idle strands to which this thread posts do not start. At its end, one worker
// runs them in turn, so the appends of a request cost one wake-up and share one sync. Those that
// have not started after two milliseconds go to other workers.
//
// The thread must not wait for the broker meanwhile, and the broker must outlive the group.
class VARVE_EXPORT TaskGroup {
 public:
  TaskGroup() noexcept;
  TaskGroup(const TaskGroup&) = delete;
  TaskGroup& operator=(const TaskGroup&) = delete;
  ~TaskGroup();

  // As Executor::post, but through this thread's group if it has one.
  static void post(Executor& executor, std::function<void()> task);

  // For a task that runs in a group: `call` runs once after the group's tasks, or after those two
  // milliseconds, however often it was passed. Elsewhere this returns false.
  static bool defer(const std::shared_ptr<const std::function<void()>>& call) noexcept;

 private:
  TaskGroup* const outer_;
  Executor* executor_ = nullptr;
  std::vector<std::function<void()>> tasks_;
};

}  // namespace varve::inline v0::stream
