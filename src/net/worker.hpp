// Worker: a thread that does one thing after the other, for several owners.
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

  void run(const void* owner, std::function<void()> what) {
    {
      const std::lock_guard lock(mutex_);
      jobs_.push_back({owner, std::move(what)});
    }
    more_.notify_one();
  }

  // Finishes the owner's job under way, forgets its others, and returns when none of them runs any
  // more. Does not wait for those of other owners, whose disks may stall.
  void finish(const void* owner) {
    std::unique_lock lock(mutex_);
    std::erase_if(jobs_, [&](const Job& job) { return job.owner == owner; });
    ended_.wait(lock, [&] { return running_ != owner; });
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
  struct Job {
    const void* owner;
    std::function<void()> what;
  };

  void work() {
    std::unique_lock lock(mutex_);
    for (;;) {
      more_.wait(lock, [this] { return stopped_ || !jobs_.empty(); });
      if (stopped_) return;
      const Job job = std::move(jobs_.front());
      jobs_.pop_front();
      running_ = job.owner;
      lock.unlock();
      job.what();
      lock.lock();
      running_ = nullptr;
      ended_.notify_all();
    }
  }

  std::mutex mutex_;
  std::condition_variable more_;
  std::condition_variable ended_;  // a job
  std::deque<Job> jobs_;
  const void* running_ = nullptr;  // whose job is under way
  bool stopped_ = false;
  std::unique_ptr<detail::ServiceThread> thread_;
};

}  // namespace varve::inline v0::net
