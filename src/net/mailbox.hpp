// Mailbox: carries completions from any thread to the socket thread.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace varve::inline v0::net {

// Callbacks share it by shared_ptr, because the broker may call them after the server has stopped.
class Mailbox {
 public:
  using Job = std::function<void()>;

  // `wake` must arrange for a call of take(). Jobs posted meanwhile share that wake-up.
  explicit Mailbox(std::function<void()> wake) : wake_(std::move(wake)) {}

  // Drops the job after close().
  void post(Job job) {
    const std::lock_guard posting(post_mutex_);
    if (!wake_) return;
    std::unique_lock lock(mutex_);
    jobs_.push_back(std::move(job));
    if (jobs_.size() > 1) return;
    lock.unlock();  // the woken thread may preempt this one, and would then block in take()
    try {
      wake_();
    } catch (...) {  // with this job in the list, no later one would wake the thread
      for (Job& posted : take()) job = std::move(posted);
      throw;
    }
  }

  std::vector<Job> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(jobs_, {});
  }

  void close() {
    std::vector<Job> dropped;  // destroyed without the lock: what a job owns may post
    const std::lock_guard posting(post_mutex_);
    wake_ = nullptr;
    dropped = take();
  }

 private:
  std::mutex post_mutex_;  // taken first
  std::function<void()> wake_;
  std::mutex mutex_;
  std::vector<Job> jobs_;
};

}  // namespace varve::inline v0::net
