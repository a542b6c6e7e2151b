// Worker: a thread that runs jobs one at a time, in the order of their arrival.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::common {

// Any thread may call run(). The other members are for the owner, and may be repeated.
class Worker {
 public:
  // Jobs wait until start().
  Worker() = default;
  // Starts at once. Throws varve::Exception if the thread cannot be started.
  explicit Worker(const char* name) { start(name).value(); }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  ~Worker() { stop(); }

  // The new thread calls `prepare` before its first job.
  Result<void> start(const char* name, void (*prepare)() = nullptr) {
    if (thread_) return {};
    const auto body = [this, prepare] {
      if (prepare != nullptr) prepare();
      while (const std::function<void()> job = next_job()) job();
    };
    VARVE_TRY_ASSIGN(thread_, detail::ServiceThread::start(name, body));
    return {};
  }

  // `job` must not be empty, and must not throw.
  void run(std::function<void()> job) {
    {
      const std::lock_guard lock(mutex_);
      if (discards_) return;
      jobs_.push_back(std::move(job));
    }
    changed_.notify_one();
  }

  // Waits for the running job. No other job runs, but they are destroyed only with the worker.
  void stop() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
    }
    changed_.notify_one();
    thread_.reset();
  }

  // Also destroys the waiting jobs, and later ones as they arrive. For jobs that own the worker.
  void stop_and_discard() {
    stop();
    {
      const std::lock_guard lock(mutex_);
      discards_ = true;
    }
    jobs_.clear();  // without the lock, because a job's destructor may call run()
  }

 private:
  // Empty after stop().
  std::function<void()> next_job() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopped_ || !jobs_.empty(); });
    if (stopped_) return {};
    std::function<void()> job = std::move(jobs_.front());
    jobs_.pop_front();
    return job;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> jobs_;
  bool stopped_ = false;
  bool discards_ = false;
  std::unique_ptr<detail::ServiceThread> thread_;
};

}  // namespace varve::inline v0::common
