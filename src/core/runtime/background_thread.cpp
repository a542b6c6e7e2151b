#include "runtime/background_thread.hpp"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <list>
#include <map>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "platform/platform.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/per_process.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {
namespace {

using Steady = std::chrono::steady_clock;

thread_local bool is_background_thread = false;

struct Job;
using Timers = std::multimap<Steady::time_point, std::list<Job>::iterator>;

// Its list and map nodes are made once, so scheduling never allocates.
struct Job {
  BackgroundThread::Task task;
  bool wanted = false;
  bool gone = false;
  bool removed_itself = false;
  std::thread::id runner{};         // none unless it runs
  Timers::node_type unset_timer{};  // empty while `timer` is set
  Timers::iterator timer{};

  bool running() const noexcept { return runner != std::thread::id(); }
};

class Worker final : public BackgroundThread {
 public:
  // `threads_max`: as long as fewer tasks than that take long, the others are run all the same.
  Worker(const char* name, std::size_t threads_max) : name_(name), threads_max_(threads_max) {
    threads_.reserve(threads_max);
  }
  ~Worker() override {
    std::unique_lock lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
    while (!threads_.empty()) {  // the last one may be starting another
      std::unique_ptr<ServiceThread> last = std::move(threads_.back());
      threads_.pop_back();
      lock.unlock();
      last.reset();
      lock.lock();
    }
  }

  // A thread that begun_ counts already.
  Result<void> start() {
    Result<std::unique_ptr<ServiceThread>> thread =
        Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] { thread = ServiceThread::start(name_, [this] { run(); }); });
    const std::lock_guard lock(mutex_);
    if (!thread) {
      --begun_;
      return thread.error();
    }
    threads_.push_back(*std::move(thread));
    return {};
  }

  std::unique_ptr<Registration> add(Task task) override;

  void notify(std::list<Job>::iterator job) noexcept {
    {
      const std::lock_guard lock(mutex_);
      if (job->gone || std::exchange(job->wanted, true)) return;
      if (job->running()) return;  // whoever runs it looks again
      line_up(job);
    }
    changed_.notify_one();
  }

  bool runs_here(const Job& job) noexcept {
    const std::lock_guard lock(mutex_);
    return job.runner == std::this_thread::get_id();
  }

  void remove(std::list<Job>::iterator job) {
    std::unique_lock lock(mutex_);
    job->gone = true;
    cancel_timer(*job);
    if (job->wanted && !job->running()) jobs_.splice(jobs_.end(), ready_, job);
    job->removed_itself = job->runner == std::this_thread::get_id();
    if (job->removed_itself) return;  // the task may go on after this
    finished_.wait(lock, [&] { return !job->running(); });
    jobs_.erase(job);
  }

 private:
  // Whether all threads are at work, which may wait for their logs' disks, and somebody must be
  // there for the other logs. Then start() is to be called, without the lock that this needs.
  bool lacks_thread() noexcept {
    const bool lacks =
        running_ == begun_ && running_ < jobs_.size() + ready_.size() && begun_ < threads_max_;
    if (lacks) ++begun_;
    return lacks;
  }

  void cancel_timer(Job& job) noexcept {
    if (job.unset_timer.empty()) job.unset_timer = timers_.extract(job.timer);
  }

  void line_up(std::list<Job>::iterator job) noexcept {
    cancel_timer(*job);
    job->wanted = true;
    ready_.splice(ready_.end(), jobs_, job);
  }

  void run() {
    is_background_thread = true;
    std::unique_lock lock(mutex_);
    while (!stopping_) {
      const auto now = Steady::now();
      while (!timers_.empty() && timers_.begin()->first <= now) line_up(timers_.begin()->second);
      if (ready_.empty()) {
        sleep(lock);
        continue;
      }
      const auto ready = ready_.begin();
      jobs_.splice(jobs_.end(), ready_, ready);
      ready->wanted = false;
      ready->runner = std::this_thread::get_id();
      ++running_;
      const bool lacks = lacks_thread();
      // Whoever sleeps may not know of the next deadline.
      if (!lacks && running_ < begun_) changed_.notify_one();
      lock.unlock();
      if (lacks) (void)guarded([&] { (void)start(); });
      const Deadline due = ready->task();
      lock.lock();
      ready->runner = {};
      --running_;
      finished_.notify_all();
      if (ready->gone) {
        if (ready->removed_itself) jobs_.erase(ready);
        continue;
      }
      if (ready->wanted) {
        line_up(ready);
      } else if (due) {
        ready->unset_timer.key() = *due;
        ready->timer = timers_.insert(std::exchange(ready->unset_timer, {}));
      }
    }
  }

  void sleep(std::unique_lock<std::mutex>& lock) {
    const Deadline next = timers_.empty() ? Deadline() : timers_.begin()->first;
    if (next)
      changed_.wait_until(lock, *next);
    else
      changed_.wait(lock);
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::condition_variable finished_;
  std::list<Job> ready_;  // wanted and not running, in order
  Timers timers_;
  std::list<Job> jobs_;      // all others
  std::size_t running_ = 0;  // of them
  std::size_t begun_ = 1;    // threads, also those that are being started
  std::vector<std::unique_ptr<ServiceThread>> threads_;
  bool stopping_ = false;
  const char* const name_;
  const std::size_t threads_max_;
};

class Place final : public BackgroundThread::Registration {
 public:
  Place(Worker& worker, std::list<Job>::iterator job) : worker_(&worker), job_(job) {}
  ~Place() override { worker_->remove(job_); }
  void notify() noexcept override { worker_->notify(job_); }
  bool runs_here() const noexcept override { return worker_->runs_here(*job_); }

 private:
  Worker* worker_;
  std::list<Job>::iterator job_;
};

std::unique_ptr<BackgroundThread::Registration> Worker::add(Task task) {
  std::list<Job> job(1);
  job.front().task = std::move(task);
  Timers timer;
  timer.emplace(Steady::time_point(), job.begin());
  job.front().unset_timer = timer.extract(timer.begin());
  auto place = std::make_unique<Place>(*this, job.begin());
  std::unique_lock lock(mutex_);
  jobs_.splice(jobs_.end(), job);
  const bool lacks = lacks_thread();
  lock.unlock();
  if (lacks) (void)guarded([&] { (void)start(); });
  return place;
}

struct KindOfThread {
  const char* name;
  std::size_t threads_max;
};
// What the first would do, and cannot, an append does itself; and compaction has time.
constexpr std::array kinds{KindOfThread{"varve-ahead", 2}, KindOfThread{"varve-record", 8},
                           KindOfThread{"varve-compact", 1}};

struct Workers {
  std::mutex mutex{};
  std::array<std::weak_ptr<Worker>, kinds.size()> running{};
  // Started by callers of low priority. They may have to keep it, so other callers do not use them.
  std::array<std::weak_ptr<Worker>, kinds.size()> demoted{};
};

}  // namespace

bool BackgroundThread::calls_this() noexcept { return is_background_thread; }

Result<std::shared_ptr<BackgroundThread>> BackgroundThread::shared(Kind kind) {
  auto& ours = per_process<Workers>();
  const std::lock_guard lock(ours.mutex);
  const auto index = static_cast<std::size_t>(kind);
  const bool demotes = ours.running[index].expired() && platform::is_below_process_priority();
  auto& running = (demotes ? ours.demoted : ours.running)[index];
  if (auto worker = running.lock()) return std::shared_ptr<BackgroundThread>(std::move(worker));
  const KindOfThread& wanted = kinds[static_cast<std::size_t>(kind)];
  auto worker = new_shared<Worker>(wanted.name, wanted.threads_max);
  VARVE_TRY(worker->start());
  running = worker;
  return std::shared_ptr<BackgroundThread>(std::move(worker));
}

}  // namespace varve::inline v0::detail
