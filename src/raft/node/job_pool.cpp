#include "raft/node/job_pool.hpp"

#include <utility>

namespace varve::inline v0::raft {

void JobPool::Queue::run(std::function<void()> work, bool urgent) {
  {
    const std::lock_guard lock(pool_.mutex_);
    if (closed_) return;
    jobs_.push_back({std::move(work), urgent});
    urgent_jobs_ += urgent ? 1 : 0;
    if (running_) return;
    line_up();
    if (!pool_.has_work()) return;
  }
  pool_.more_.notify_one();
}

void JobPool::Queue::close() noexcept {
  std::unique_lock lock(pool_.mutex_);
  closed_ = true;
  move_to(parked_);
  pool_.job_ended_.wait(lock, [this] { return !running_; });
}

void JobPool::Queue::move_to(Line& line) noexcept {
  if (line_ != &line) line.splice(line.end(), *std::exchange(line_, &line), node_);
}

void JobPool::Queue::line_up() noexcept {
  if (!closed_ && !jobs_.empty()) move_to(urgent_jobs_ > 0 ? pool_.urgent_ : pool_.ordinary_);
}

JobPool::JobPool(const char* name, std::size_t threads, std::size_t reserved)
    : ordinary_max_(threads) {
  threads_.reserve(threads + reserved);
  try {
    while (threads_.size() < threads + reserved)
      threads_.push_back(detail::ServiceThread::start(name, [this] { work(); }).value());
  } catch (...) {
    stop();
    throw;
  }
}

void JobPool::stop() noexcept {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  more_.notify_all();
  threads_.clear();
}

bool JobPool::has_work() const noexcept {
  return !urgent_.empty() || (!ordinary_.empty() && ordinary_running_ < ordinary_max_);
}

void JobPool::work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    more_.wait(lock, [this] { return stopped_ || has_work(); });
    if (stopped_) return;
    const std::size_t ordinary = urgent_.empty() ? 1 : 0;
    Queue& queue = *(urgent_.empty() ? ordinary_ : urgent_).front();
    queue.move_to(queue.parked_);
    Queue::Job job = std::move(queue.jobs_.front());
    queue.jobs_.pop_front();
    queue.urgent_jobs_ -= job.urgent ? 1 : 0;
    queue.running_ = true;
    ordinary_running_ += ordinary;
    const bool more = has_work();
    lock.unlock();
    if (more) more_.notify_one();
    job.work();
    job.work = nullptr;
    lock.lock();
    ordinary_running_ -= ordinary;
    queue.running_ = false;
    queue.line_up();
    if (queue.closed_) job_ended_.notify_all();
  }
}

}  // namespace varve::inline v0::raft
