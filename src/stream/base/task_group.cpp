#include "stream/base/task_group.hpp"

#include <atomic>
#include <memory>
#include <utility>

#include "stream/base/executor.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::stream {
namespace {

thread_local TaskGroup* open_task_group = nullptr;

// Tasks that any number of workers take in order.
class GroupedTasks : public std::enable_shared_from_this<GroupedTasks> {
 public:
  GroupedTasks(Executor& executor, std::vector<Task>&& tasks) noexcept
      : executor_(executor), tasks_(std::move(tasks)) {}

  // A task that waits for the disk or decompresses for long must not hold up the others.
  void run() {
    constexpr std::chrono::milliseconds patience{2};
    Executor::Timer timer;
    (void)detail::guarded([&] {
      timer =
          executor_.at(Clock::now() + patience, [self = shared_from_this()] { self->spread(); });
    });
    while (!spread_ && run_next()) continue;
    executor_.cancel(timer);
  }

 private:
  bool run_next() {
    const std::size_t index = next_++;
    if (index >= tasks_.size()) return false;
    (void)detail::guarded(std::exchange(tasks_[index], nullptr));
    return true;
  }

  void spread() {
    for (std::size_t i = next_; i < tasks_.size(); ++i)
      executor_.post([self = shared_from_this()] { self->run_next(); });
    spread_ = true;
    executor_.post([] {});  // wakes a worker for what the first has left to Executor::post_next
  }

  Executor& executor_;
  std::vector<Task> tasks_;
  std::atomic<std::size_t> next_{0};
  std::atomic<bool> spread_{false};
};

}  // namespace

TaskGroup::TaskGroup() noexcept : outer_(std::exchange(open_task_group, this)) {}

TaskGroup::~TaskGroup() {
  open_task_group = outer_;
  if (tasks_.empty()) return;
  std::shared_ptr<GroupedTasks> grouped;
  const bool posted = detail::guarded([&] {
    if (tasks_.size() == 1) return executor_->post(tasks_.front());
    grouped = std::make_shared<GroupedTasks>(*executor_, std::move(tasks_));
    executor_->post([grouped] { grouped->run(); });
  });
  if (posted) return;
  // Out of memory. A strand whose turn is dropped would never run again.
  if (grouped) grouped->run();
  for (const Task& task : tasks_) (void)detail::guarded(task);
}

void TaskGroup::post(Executor& executor, Task task) {
  TaskGroup* const group = open_task_group;
  if (group == nullptr || (group->executor_ != nullptr && group->executor_ != &executor))
    return executor.post(std::move(task));
  group->executor_ = &executor;
  group->tasks_.push_back(std::move(task));
}

}  // namespace varve::inline v0::stream
