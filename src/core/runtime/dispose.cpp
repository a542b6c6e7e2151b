#include "varve/detail/base/dispose.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <mutex>

#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/per_process.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::detail {
namespace {

constinit std::atomic<bool> has_disposer{false};

class Disposer {
 public:
  void add(Disposal* disposal) noexcept {
    const std::lock_guard lock(mutex_);
    (first_ == nullptr ? first_ : last_->next) = disposal;
    last_ = disposal;
    ++queued_;
    if (!exit_waits_) exit_waits_ = std::atexit(&before_exit) == 0;
    (void)start();  // or the next call does
  }

  void wait() noexcept {
    std::unique_lock lock(mutex_);
    const std::uint64_t earlier = queued_;
    if (ended_ < earlier && start()) changed_.wait(lock, [&] { return ended_ >= earlier; });
  }

 private:
  static void before_exit() noexcept {
    (void)guarded([] { per_process<Disposer>().drain(); });
  }

  void drain() noexcept {
    std::unique_lock lock(mutex_);
    exit_waits_ = false;  // a later destructor may queue more
    const auto idle = [this] { return ended_ == queued_; };
    if (idle() || !start()) return;
    if (thread_role() == ThreadRole::application) return changed_.wait(lock, idle);
    // A callback has called exit(), and a disposal may be waiting for it to return.
    if (!exit_by_) exit_by_ = deadline_after(std::chrono::seconds(2));
    changed_.wait_until(lock, *exit_by_, idle);
  }

  bool start() noexcept {
    if (running_) return true;
    (void)guarded([this] {
      running_ = ServiceThread::start_detached("varve-dispose", [this] { run(); }).has_value();
    });
    return running_;
  }

  void run() noexcept {
    std::unique_lock lock(mutex_);
    while (first_ != nullptr) {
      const Disposal* const oldest = std::exchange(first_, first_->next);
      lock.unlock();
      delete oldest;
      lock.lock();
      ++ended_;
      changed_.notify_all();
    }
    running_ = false;
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  Disposal* first_ = nullptr;
  Disposal* last_ = nullptr;
  std::uint64_t queued_ = 0;
  std::uint64_t ended_ = 0;
  bool exit_waits_ = false;
  Deadline exit_by_;
  bool running_ = false;
};

}  // namespace

void queue_disposal(std::unique_ptr<Disposal> disposal) noexcept {
  watch_forks();
  has_disposer = true;
  Disposal* const queued = disposal.release();  // never destroyed on this thread
  (void)guarded([queued] { per_process<Disposer>().add(queued); });
}

bool await_disposals() noexcept {
  return has_disposer && thread_role() == ThreadRole::application &&
         guarded([] { per_process<Disposer>().wait(); });
}

}  // namespace varve::inline v0::detail
