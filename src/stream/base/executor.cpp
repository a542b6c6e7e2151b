#include "stream/base/executor.hpp"

#include <thread>

#include "stream/base/idle_turn.hpp"
#include "stream/base/task_group.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

namespace {

thread_local const Executor* worker_of = nullptr;
thread_local bool posted_next = false;  // and no worker was woken for it
thread_local IdleTurn* wanted_turn = nullptr;

}  // namespace

IdleTurn::IdleTurn() noexcept { wanted_turn = this; }
IdleTurn::~IdleTurn() { wanted_turn = nullptr; }

Deferred::~Deferred() {
  for (const Task& task : tasks_) (void)detail::guarded(task);
}

Result<void> Executor::start(std::uint32_t threads) {
  flushing_max_ = threads - 2;
  stopped_ = false;
  for (std::uint32_t i = 0; i < threads; ++i) {
    VARVE_TRY_ASSIGN(auto worker, detail::ServiceThread::start("varve-stream", [this] { work(); }));
    workers_.push_back(std::move(worker));
  }
  VARVE_TRY_ASSIGN(timer_thread_,
                   detail::ServiceThread::start("varve-timer", [this] { run_timers(); }));
  return {};
}

void Executor::stop() {
  std::map<Timer, Task> dropped;
  {
    const std::lock_guard lock(timer_mutex_);
    timers_stopped_ = true;
    dropped.swap(timers_);
  }
  timers_changed_.notify_all();
  timer_thread_.reset();
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  has_work_.notify_all();
  workers_.clear();
}

void Executor::enqueue(std::deque<Task>& queue, Task task) {
  std::unique_lock lock(mutex_);
  if (stopped_) {
    lock.unlock();
    return task();
  }
  queue.push_back(std::move(task));
  unlock_and_wake(lock);
}

// Workers wake one at a time: each calls this again when it takes a task.
void Executor::unlock_and_wake(std::unique_lock<std::mutex>& lock) {
  const bool wakes = (may_flush() || !tasks_.empty()) && running_ < flushing_max_ + 2 &&
                     !std::exchange(waking_, true);
  lock.unlock();
  if (wakes) has_work_.notify_one();
}

void Executor::post_next(Task task) {
  if (worker_of != this || posted_next) return post(std::move(task));
  const std::lock_guard lock(mutex_);
  tasks_.push_back(std::move(task));
  posted_next = true;
}

// This worker does something else first.
void Executor::wake_for_next() {
  if (worker_of == this && std::exchange(posted_next, false)) has_work_.notify_one();
}

void Executor::work() {
  worker_of = this;
  std::unique_lock lock(mutex_);
  waking_ = false;
  while (!stopped_) {
    const bool flush = may_flush();
    if (!flush && tasks_.empty()) {
      if (stopping_ && running_ == 0) {
        stopped_ = true;
        has_work_.notify_all();
      } else {
        has_work_.wait(lock);
        waking_ = false;
      }
      continue;
    }
    std::deque<Task>& queue = flush ? flushes_ : tasks_;
    Task task = std::move(queue.front());
    queue.pop_front();
    posted_next = false;  // if this is another task, a worker was woken for that one
    ++running_;
    flushing_ += flush ? 1 : 0;
    unlock_and_wake(lock);
    (void)detail::guarded(task);
    task = nullptr;
    lock.lock();
    --running_;
    flushing_ -= flush ? 1 : 0;
  }
}

Executor::Timer Executor::at(Clock::time_point when, Task task) {
  const std::lock_guard lock(timer_mutex_);
  const Timer timer{when, ++timer_count_};
  if (timers_stopped_) return timer;
  timers_.emplace(timer, std::move(task));
  if (when < wakes_at_) timers_changed_.notify_one();
  return timer;
}

void Executor::cancel(const Timer& timer) {
  decltype(timers_)::node_type removed;
  const std::lock_guard lock(timer_mutex_);
  removed = timers_.extract(timer);
}

void Executor::run_timers() {
  // The strands to which they post share one wake-up.
  const auto run_due = [this](Clock::time_point now) {
    const TaskGroup group;
    for (;;) {
      std::unique_lock taking(timer_mutex_);
      if (timers_.empty() || timers_.begin()->first.first > now) return;
      const auto timer = timers_.extract(timers_.begin());
      taking.unlock();
      (void)detail::guarded(timer.mapped());
    }
  };
  std::unique_lock lock(timer_mutex_);
  while (!timers_stopped_) {
    wakes_at_ = timers_.empty() ? Clock::time_point::max() : timers_.begin()->first.first;
    if (timers_.empty()) {
      timers_changed_.wait(lock);
    } else if (const Clock::time_point due = wakes_at_; due > Clock::now()) {
      timers_changed_.wait_until(lock, due);
    } else {
      lock.unlock();
      run_due(Clock::now());
      lock.lock();
    }
  }
}

struct Strand::Queue {
  // Runs what is queued now. Returns whether more was queued meanwhile.
  bool run_turn() {
    constexpr std::size_t kept_tasks_max = 8;
    std::unique_lock lock(mutex);
    turn.swap(tasks);
    lock.unlock();
    for (Task& task : turn) {
      if (&task != turn.data()) executor->wake_for_next();
      (void)detail::guarded(task);
      task = nullptr;
    }
    turn.clear();
    if (turn.capacity() > kept_tasks_max) turn = std::vector<Task>();
    lock.lock();
    return scheduled = !tasks.empty();
  }

  // Runs `task` on this thread, unless the strand is busy. Returns whether work is left.
  bool run_if_idle(const Task& task, const Task& rest) {
    std::unique_lock lock(mutex);
    // Its last task may have woken this thread, and lost the core to it. Each further task would
    // then be queued, and do the same.
    if (scheduled && tasks.empty()) {
      lock.unlock();
      std::this_thread::yield();
      lock.lock();
    }
    if (std::exchange(scheduled, true)) return false;
    lock.unlock();
    // Closing waits for this turn, so a handle that the logger destroys must end in the background.
    const detail::ThreadRoleScope role(detail::ThreadRole::service);
    (void)detail::guarded(task);
    lock.lock();
    return scheduled = rest || !tasks.empty();
  }

  Executor* executor = nullptr;
  std::mutex mutex;
  std::vector<Task> tasks;
  bool scheduled = false;
  std::vector<Task> turn;  // for the thread that runs them; its memory is reused
};

Strand::Strand(Executor& executor) : queue_(std::make_shared<Queue>()) {
  queue_->executor = &executor;
}

void Strand::post(Task task) const {
  if (IdleTurn* const turn = std::exchange(wanted_turn, nullptr)) {
    if (!queue_->run_if_idle(task, turn->rest_)) return;
    const auto resume = [queue = queue_, rest = std::move(turn->rest_)] {
      if (rest) (void)detail::guarded(rest);
      queue->executor->wake_for_next();
      drain(queue);
    };
    // Out of memory. A strand whose turn is dropped would never run again.
    if (!detail::guarded([&] { queue_->executor->post(resume); })) resume();
    return;
  }
  {
    const std::lock_guard lock(queue_->mutex);
    queue_->tasks.push_back(std::move(task));
    if (std::exchange(queue_->scheduled, true)) return;
  }
  TaskGroup::post(*queue_->executor, [queue = queue_] { drain(queue); });
}

// The second turn is for what the first has posted. Then the strand goes to the back of the pool's
// queue, so that others get a turn.
void Strand::drain(const std::shared_ptr<Queue>& queue) {
  if (!queue->run_turn()) return;
  queue->executor->wake_for_next();
  if (queue->run_turn()) queue->executor->post([queue] { drain(queue); });
}

}  // namespace varve::inline v0::stream
