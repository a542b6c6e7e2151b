#include "raft/node/job_pool.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/thread_role.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::chrono::microseconds brief_job{50};
constexpr std::chrono::milliseconds standby_delay{1};
constexpr std::chrono::milliseconds slow_vote{100};

}  // namespace

void JobPool::Queue::run(std::function<void()> work, bool urgent) {
  std::unique_lock lock(pool_.mutex_);
  if (closed_) return;
  jobs_.push_back({std::move(work), urgent ? Kind::urgent : Kind::other});
  urgent_jobs_ += urgent ? 1 : 0;
  if (running_) return;
  line_up();
  pool_.unlock_and_notify(lock);
}

void JobPool::Queue::store(std::function<void()> append, std::function<void()> sync) {
  const std::lock_guard lock(pool_.mutex_);
  if (closed_) return;
  jobs_.push_back({std::move(append), Kind::append});
  try {
    jobs_.push_back({std::move(sync), Kind::sync});
  } catch (...) {
    jobs_.pop_back();  // the caller may free what it uses
    throw;
  }
  if (!running_) line_up();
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
  if (closed_ || jobs_.empty()) return;
  if (urgent_jobs_ > 0) return move_to(pool_.urgent_);
  if (jobs_.front().kind != Kind::sync) return move_to(pool_.ordinary_);
  if (line_ != &pool_.round_) move_to(pool_.appended_);
}

JobPool::JobPool(const char* name, std::size_t threads, std::size_t reserved, std::size_t extra,
                 std::function<void()> report)
    : name_(name),
      ordinary_max_(threads),
      threads_max_(threads + reserved + extra),
      report_(std::move(report)) {
  threads_.reserve(threads_max_);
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

bool JobPool::has_ordinary_work() const noexcept {
  return !ordinary_.empty() || !appended_.empty() || !round_.empty();
}

bool JobPool::has_work() const noexcept {
  return !urgent_.empty() || (has_ordinary_work() && ordinary_running_ < ordinary_max_);
}

bool JobPool::needs_standby() const noexcept { return !standby_ && (has_work() || unreported_); }

bool JobPool::needs_thread() const noexcept {
  return !urgent_.empty() || (brief_running_ == 0 && has_work());
}

void JobPool::dispatch() noexcept {
  std::unique_lock lock(mutex_);
  unlock_and_notify(lock);
}

// Threads wake one at a time: each calls this again when it takes a job.
void JobPool::unlock_and_notify(std::unique_lock<std::mutex>& lock) noexcept {
  const bool wanted = needs_thread() || needs_standby();
  const bool notifies = wanted && waiting_ > 0 && !std::exchange(notified_, true);
  lock.unlock();
  if (notifies) more_.notify_one();
}

void JobPool::await_work(std::unique_lock<std::mutex>& lock) {
  bool overdue = false;
  while (!stopped_ && !needs_thread() && !overdue) {
    ++waiting_;
    if (needs_standby()) {
      standby_ = true;
      overdue = more_.wait_for(lock, standby_delay) == std::cv_status::timeout;
      standby_ = false;
    } else {
      more_.wait(lock);
    }
    --waiting_;
    notified_ = false;
  }
  if (overdue && (has_work() || unreported_)) note_stall(lock);
}

// The jobs that are running have not been brief after all.
void JobPool::note_stall(std::unique_lock<std::mutex>& lock) {
  ++stalls_;
  brief_running_ = 0;
  report(lock);
}

JobPool::Queue& JobPool::next_ordinary() noexcept {
  const bool is_appending =
      !ordinary_.empty() && ordinary_.front()->jobs_.front().kind == Queue::Kind::append;
  if (round_.empty() && !appended_.empty() && !is_appending) {
    while (!appended_.empty()) appended_.front()->move_to(round_);
    ++rounds_;
    round_has_synced_ = false;
  }
  return *(round_.empty() ? ordinary_ : round_).front();
}

void JobPool::report(std::unique_lock<std::mutex>& lock) {
  if (!std::exchange(unreported_, false) || !report_) return;
  lock.unlock();
  report_();
  lock.lock();
}

void JobPool::run_next(std::unique_lock<std::mutex>& lock) {
  // Votes must not starve the records of the logs that have leaders.
  const bool is_starved =
      has_ordinary_work() && ordinary_running_ < std::min(urgent_running_, ordinary_max_ / 2);
  const std::size_t ordinary = urgent_.empty() || is_starved ? 1 : 0;
  Queue& queue = ordinary != 0 ? next_ordinary() : *urgent_.front();
  queue.move_to(queue.parked_);
  Queue::Job job = std::move(queue.jobs_.front());
  queue.jobs_.pop_front();
  queue.urgent_jobs_ -= job.kind == Queue::Kind::urgent ? 1 : 0;
  queue.running_ = true;
  const bool is_sync = job.kind == Queue::Kind::sync;
  History* const history = is_sync                           ? &syncs_
                           : job.kind == Queue::Kind::append ? &appends_
                                                             : nullptr;
  const std::size_t brief = history != nullptr && 2 * history->count() < history->size() ? 1 : 0;
  const std::uint64_t round = is_sync && ordinary != 0 ? rounds_ : 0;
  const bool follows = round != 0 && round_has_synced_;
  ordinary_running_ += ordinary;
  urgent_running_ += 1 - ordinary;
  brief_running_ += brief;
  const std::uint64_t stalls = stalls_;
  // If this job blocks after all, a waiting thread makes the report.
  const bool holds_report = follows && brief != 0 && waiting_ > 0;
  const bool reports = !holds_report && std::exchange(unreported_, false);
  unlock_and_notify(lock);
  if (reports && report_) report_();
  const auto begun = std::chrono::steady_clock::now();
  job.work();
  const auto took = std::chrono::steady_clock::now() - begun;
  job.work = nullptr;
  lock.lock();
  const bool has_stalled = brief != 0 && stalls != stalls_;
  if (job.kind == Queue::Kind::append || follows || has_stalled)
    (*history <<= 1)[0] = took > brief_job;
  round_has_synced_ = round_has_synced_ || (round != 0 && round == rounds_);
  unreported_ = unreported_ || is_sync;
  ordinary_running_ -= ordinary;
  urgent_running_ -= 1 - ordinary;
  if (!has_stalled) brief_running_ -= brief;
  queue.running_ = false;
  queue.line_up();
  if (queue.closed_) job_ended_.notify_all();
  if (job.kind == Queue::Kind::urgent && took > slow_vote && !stopped_) grow();
}

// Without another thread the jobs only take longer.
void JobPool::grow() noexcept {
  (void)detail::guarded([this] {
    for (std::size_t idle = waiting_ + 1; idle < urgent_.size() && threads_.size() < threads_max_;
         ++idle)
      threads_.push_back(detail::ServiceThread::start(name_, [this] { work(); }).value());
  });
}

void JobPool::work() {
  const detail::ThreadRoleScope role(detail::ThreadRole::replicator);
  std::unique_lock lock(mutex_);
  while (!stopped_) {
    await_work(lock);
    while (!stopped_ && has_work()) run_next(lock);
    report(lock);
  }
}

}  // namespace varve::inline v0::raft
