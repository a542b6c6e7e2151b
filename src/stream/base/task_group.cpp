#include "stream/base/task_group.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

#include "stream/base/executor.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::stream {
namespace {

class GroupedTasks;

thread_local TaskGroup* open_task_group = nullptr;
thread_local GroupedTasks* running_tasks = nullptr;

// Tasks that any number of workers take in order.
class GroupedTasks : public std::enable_shared_from_this<GroupedTasks> {
 public:
  GroupedTasks(Executor& executor, std::vector<Task>&& tasks) noexcept
      : executor_(executor), tasks_(std::move(tasks)) {}

  // A task that waits for the disk or decompresses for long must not hold up the others.
  void run() {
    constexpr std::chrono::milliseconds patience{2};
    Executor::Timer timer;
    const bool is_timed = detail::guarded([&] {
      timer =
          executor_.at(Clock::now() + patience, [self = shared_from_this()] { self->spread(); });
    });
    GroupedTasks* const outer = std::exchange(running_tasks, is_timed ? this : nullptr);
    while (!spread_ && run_next()) continue;
    running_tasks = outer;
    executor_.cancel(timer);
    run_deferred();
  }

  bool defer(const std::shared_ptr<const Task>& call) {
    const std::lock_guard lock(mutex_);
    if (!defers_) return false;
    if (std::ranges::count(deferred_, call) == 0) deferred_.push_back(call);
    return true;
  }

 private:
  void run_deferred() noexcept {
    std::unique_lock lock(mutex_);
    defers_ = false;
    const auto calls = std::exchange(deferred_, {});
    lock.unlock();
    for (const auto& call : calls) (void)detail::guarded(*call);
  }

  bool run_next() {
    const std::size_t index = next_++;
    if (index >= tasks_.size()) return false;
    (void)detail::guarded(std::exchange(tasks_[index], nullptr));
    return true;
  }

  void spread() {
    run_deferred();
    for (std::size_t i = next_; i < tasks_.size(); ++i)
      executor_.post([self = shared_from_this()] { self->run_next(); });
    spread_ = true;
    executor_.post([] {});  // wakes a worker for what the first has left to Executor::post_next
  }

  Executor& executor_;
  std::vector<Task> tasks_;
  std::atomic<std::size_t> next_{0};
  std::atomic<bool> spread_{false};
  std::mutex mutex_;
  std::vector<std::shared_ptr<const Task>> deferred_;
  bool defers_ = true;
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

bool TaskGroup::defer(const std::shared_ptr<const Task>& call) noexcept {
  bool deferred = false;
  if (running_tasks != nullptr)
    (void)detail::guarded([&] { deferred = running_tasks->defer(call); });
  return deferred;
}

}  // namespace varve::inline v0::stream
