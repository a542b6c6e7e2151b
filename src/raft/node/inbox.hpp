// Inbox: carries submissions and the results of disk work to the node's thread.
//
// Adding a job and waking the thread are separate, so that the jobs of many logs share one turn,
// and their messages one socket write.
#pragma once

#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::raft {

// Any thread may call add() and wake(), also after close().
class Inbox {
 public:
  using Job = std::function<void()>;

  explicit Inbox(asio::io_context& io) noexcept : io_(&io) {}

  void add(Job job) {
    const std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
  }

  // If memory runs out, the jobs wait for the next call of this or of run().
  void wake() noexcept {
    const std::lock_guard waking(wake_mutex_);
    std::unique_lock lock(mutex_);
    if (io_ == nullptr || jobs_.empty() || std::exchange(is_woken_, true)) return;
    lock.unlock();  // the woken thread may preempt this one, and would then block in run()
    if (detail::guarded([this] { asio::post(*io_, [this] { run(); }); })) return;
    lock.lock();
    is_woken_ = false;
  }

  // On the node's thread: runs the jobs that have been added, in order.
  void run() noexcept {
    {
      const std::lock_guard lock(mutex_);
      running_.swap(jobs_);
      is_woken_ = false;
    }
    for (Job& job : running_) (void)detail::guarded(std::exchange(job, nullptr));
    running_.clear();
  }

  // Before the io_context is destroyed.
  void close() noexcept {
    const std::lock_guard waking(wake_mutex_);
    io_ = nullptr;
  }

 private:
  std::mutex wake_mutex_;  // taken first
  asio::io_context* io_;
  std::mutex mutex_;
  std::vector<Job> jobs_;
  bool is_woken_ = false;
  std::vector<Job> running_;
};

}  // namespace varve::inline v0::raft
