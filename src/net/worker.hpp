// Worker: a thread that does one thing after the other.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::net {

class Worker {
 public:
  // Throws varve::Exception if the thread cannot be started.
  explicit Worker(const char* name = "varve-worker")
      : thread_(detail::ServiceThread::start(name, [this] { work(); }).value()) {}
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  ~Worker() { stop(); }

  void run(std::function<void()> what) {
    {
      const std::lock_guard lock(mutex_);
      jobs_.push_back(std::move(what));
    }
    more_.notify_one();
  }

  // Finishes the job under way, forgets the others, and returns when nothing runs any more.
  void stop() {
    {
      const std::lock_guard lock(mutex_);
      stopped_ = true;
    }
    more_.notify_one();
    thread_.reset();
  }

 private:
  void work() {
    std::unique_lock lock(mutex_);
    for (;;) {
      more_.wait(lock, [this] { return stopped_ || !jobs_.empty(); });
      if (stopped_) return;
      const std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      job();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable more_;
  std::deque<std::function<void()>> jobs_;
  bool stopped_ = false;
  std::unique_ptr<detail::ServiceThread> thread_;
};

}  // namespace varve::inline v0::net
