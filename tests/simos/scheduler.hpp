// Scheduler: runs all threads one at a time, in a seeded order. Time jumps when all of them wait.
#pragma once

#include <chrono>
#include <climits>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "simos/fiber.hpp"
#include "support/workload.hpp"

namespace varve::simos {

using namespace std::chrono_literals;
using Time = std::chrono::nanoseconds;  // of the monotonic clock, or a duration
inline constexpr Time never = Time::max();
inline constexpr Time boot_time = 1000s;
inline constexpr Time epoch_of_wall_clock = 1'800'000'000s;  // its time at a monotonic time of 0
inline constexpr Time forever = 4'000'000'000s;              // it can be added to any time

inline Time duration_of(const timespec& time) noexcept {
  return time.tv_sec >= forever / 1s ? forever : time.tv_sec * 1s + Time(time.tv_nsec);
}
inline timespec timespec_of(Time time) noexcept { return {time / 1s, (time % 1s).count()}; }

class Disk;
struct Thread;

// A machine. It outlives its processes.
struct Host {
  int id = 0;
  bool has_power = true;
  Time clock_error{};
  Disk* disk = nullptr;  // null: files have no latency and no faults
};

// One start of a program. To varve it looks like a forked child, so it gets its own thread pools.
struct Process {
  Host* host = nullptr;
  std::uint32_t number = 0;
  bool is_paused = false;
  std::vector<Thread*> held_back{};  // by the pause
  std::set<int> descriptors{};
  std::map<int, int> io_flags{};            // O_DIRECT and O_DSYNC, by descriptor
  std::map<void*, std::size_t> mappings{};  // of files
};

using Alarms = std::multimap<Time, std::function<void()>>;

struct Thread {
  Process* process = nullptr;
  std::uint64_t number = 0;
  std::function<void()> body{};
  std::unique_ptr<Fiber> fiber{};
  Thread** self = nullptr;  // its own `this_thread`
  const void* awaited = nullptr;
  std::optional<Alarms::iterator> timeout{};
  int locks_held = 0;
  bool was_woken = false;
  bool has_ended = false;
  bool is_detached = false;
};

// Null outside the simulation, where the replaced functions behave as usual.
extern thread_local constinit Thread* this_thread;

// While it exists, the calling thread is not simulated: no time passes, and no other thread runs.
class Outside {
 public:
  Outside() = default;
  Outside(const Outside&) = delete;
  Outside& operator=(const Outside&) = delete;
  ~Outside() { this_thread = thread_; }

 private:
  Thread* const thread_ = std::exchange(this_thread, nullptr);
};

// While it exists, the thread that made it is simulated, and so are those that it starts. Code runs
// without interruption between two calls that can block or that take a lock.
class Scheduler {
 public:
  explicit Scheduler(std::uint64_t seed);
  Scheduler(const Scheduler&) = delete;
  Scheduler& operator=(const Scheduler&) = delete;
  ~Scheduler();

  Time now() const noexcept { return now_; }
  // Takes time, so that a loop that spins until a deadline ends.
  Time read_clock() noexcept { return now_ += 500ns; }
  // What the calling thread's wall clock adds to now().
  static Time wall_offset() noexcept {
    return epoch_of_wall_clock + this_thread->process->host->clock_error;
  }
  test::Random& random() noexcept { return random_; }
  // From half to one and a half times `usual`.
  Time vary(Time usual) { return usual / 2 + usual * static_cast<int>(random_.below(1024)) / 1024; }
  // A hash of all scheduling decisions and their times.
  std::uint64_t trace() const noexcept { return trace_; }

  Process& start_process(Host& host);
  // Its threads stop where they are, and its descriptors and mappings are closed.
  void kill(Process& process);
  void resume(Process& process);

  Thread& spawn(Process& process, std::function<void()> body);
  Thread* find(pthread_t handle) const;
  void join(Thread& thread);

  // Returns true after wake(what), and false at the deadline.
  bool wait(const void* what, Time deadline = never);
  int wake(const void* what, int count = INT_MAX);
  void sleep(Time duration) { wait(nullptr, now_ + duration); }
  // Sometimes lets other threads run first. Never under a lock, because processes share some.
  void maybe_preempt();

  // `action` must not block.
  Alarms::iterator at(Time time, std::function<void()> action) {
    return alarms_.emplace(time, std::move(action));
  }
  void cancel(Alarms::iterator alarm) { alarms_.erase(alarm); }

  // Writes the return addresses of all other threads to standard error.
  void print_stacks();

 private:
  static void enter();
  void end_wait(Thread& thread, bool woken);
  Thread& choose();
  void switch_to(Thread& next);
  void destroy_threads(const std::function<bool(const Thread&)>& selects);

  test::Random random_;
  Time now_ = boot_time;
  std::uint64_t trace_ = 0;
  std::uint64_t spawned_ = 0;
  const std::uint64_t preempt_one_in_;
  Host first_host_{};
  std::vector<std::unique_ptr<Process>> processes_;
  std::vector<std::unique_ptr<Thread>> threads_;
  std::vector<Thread*> ready_;
  std::unordered_map<const void*, std::vector<Thread*>> waiters_;
  Alarms alarms_;
  Thread* running_ = nullptr;
  Thread* printer_ = nullptr;
};

Scheduler& scheduler() noexcept;

}  // namespace varve::simos
