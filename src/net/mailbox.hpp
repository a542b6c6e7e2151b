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
    const std::lock_guard lock(mutex_);
    if (!wake_) return;
    if (jobs_.empty()) wake_();
    jobs_.push_back(std::move(job));
  }

  std::vector<Job> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(jobs_, {});
  }

  void close() {
    std::vector<Job> dropped;  // destroyed without the lock: what a job owns may post
    const std::lock_guard lock(mutex_);
    wake_ = nullptr;
    dropped.swap(jobs_);
  }

 private:
  std::mutex mutex_;
  std::function<void()> wake_;
  std::vector<Job> jobs_;
};

}  // namespace varve::inline v0::net
