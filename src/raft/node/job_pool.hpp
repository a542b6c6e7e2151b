// JobPool: the threads that do the disk work of all logs of a node.
//
// Waking a thread costs more than a small append, or than a sync that a journal has already done.
// So one thread works through such jobs, and another one joins for each millisecond that jobs are
// left waiting. All other jobs get a thread each at once.
//
// Entries are stored in rounds: the appends of all waiting logs, then their syncs, then one report.
// If the logs share a journal, the first sync of a round does the work of the others.
//
// A fail-over makes many logs store a vote. If that is slow, the pool adds threads for them, because
// the kernel serves concurrent syncs with one flush of the device.
#pragma once

#include <bitset>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <vector>

#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::raft {

// Any thread may call the members. Jobs must not throw.
class JobPool {
  // Which of the last jobs of one kind were slow.
  using History = std::bitset<16>;

 public:
  // The jobs of one log. They run one at a time, in order. Queues take turns job by job, and those
  // with an urgent job go first.
  class Queue {
   public:
    explicit Queue(JobPool& pool) : pool_(pool) {}
    Queue(const Queue&) = delete;
    Queue& operator=(const Queue&) = delete;
    ~Queue() { close(); }

    void run(std::function<void()> work, bool urgent = false);

    // Adds both jobs, or none. The appends of all waiting queues start before any of their syncs.
    // Wakes no thread: call JobPool::dispatch() after the last of a burst.
    void store(std::function<void()> append, std::function<void()> sync);

    // Waits for the running job, but not for other queues. No other job runs afterwards.
    void close() noexcept;

   private:
    friend class JobPool;
    using Line = std::list<Queue*>;
    enum class Kind : std::uint8_t { urgent, other, append, sync };
    struct Job {
      std::function<void()> work;
      Kind kind;
    };

    void move_to(Line& line) noexcept;
    void line_up() noexcept;

    JobPool& pool_;
    std::deque<Job> jobs_;
    std::size_t urgent_jobs_ = 0;
    bool running_ = false;
    bool closed_ = false;
    // One list node moves between this list and the pool's, so scheduling never allocates.
    Line parked_{this};
    Line::iterator node_ = parked_.begin();
    Line* line_ = &parked_;
  };

  // Starts `threads` + `reserved` threads. At most `threads` run queues without an urgent job.
  // Slow urgent jobs can add up to `extra` more.
  // `report` is called after syncs have finished: once for a run of brief ones, and within about a
  // millisecond even if a later job blocks. It must not throw.
  // Throws varve::Exception if a thread cannot be started.
  JobPool(const char* name, std::size_t threads, std::size_t reserved, std::size_t extra = 0,
          std::function<void()> report = {});
  JobPool(const JobPool&) = delete;
  JobPool& operator=(const JobPool&) = delete;
  ~JobPool() { stop(); }  // after all queues

  void dispatch() noexcept;

 private:
  bool has_ordinary_work() const noexcept;
  bool has_work() const noexcept;
  bool needs_standby() const noexcept;
  bool needs_thread() const noexcept;
  void unlock_and_notify(std::unique_lock<std::mutex>& lock) noexcept;
  void await_work(std::unique_lock<std::mutex>& lock);
  void note_stall(std::unique_lock<std::mutex>& lock);
  Queue& next_ordinary() noexcept;
  void report(std::unique_lock<std::mutex>& lock);
  void run_next(std::unique_lock<std::mutex>& lock);
  void grow() noexcept;
  void work();
  void stop() noexcept;

  const char* const name_;
  const std::size_t ordinary_max_;
  const std::size_t threads_max_;
  const std::function<void()> report_;
  std::mutex mutex_;
  std::condition_variable more_;
  std::condition_variable job_ended_;
  Queue::Line urgent_;
  Queue::Line ordinary_;
  Queue::Line appended_;  // their syncs belong to the next round
  Queue::Line round_;     // their syncs belong to this one
  std::uint64_t rounds_ = 0;
  bool round_has_synced_ = false;
  bool unreported_ = false;
  std::size_t ordinary_running_ = 0;
  std::size_t urgent_running_ = 0;
  std::size_t brief_running_ = 0;  // that began after the last stall
  std::uint64_t stalls_ = 0;
  History appends_;
  History syncs_ = History().set();  // without the first of a round, unless it stalled the others
  std::size_t waiting_ = 0;          // threads
  bool notified_ = false;            // one of them is about to look for work
  bool standby_ = false;             // one of them waits with a timeout
  bool stopped_ = false;
  std::vector<std::unique_ptr<detail::ServiceThread>> threads_;
};

}  // namespace varve::inline v0::raft
