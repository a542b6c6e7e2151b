// BackgroundThread: the threads that work for all logs in the process: one of each kind, and more
// where the disk of one log must not hold up another.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "varve/detail/base/deadline.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Made when the first log needs it, gone with the last. A child made by fork() gets its own for the
// logs that it opens.
class BackgroundThread {
 public:
  // What a log wants done. Returns when it wants to be called again even if nobody asks.
  using Task = std::function<Deadline()>;

  // A task's place; destroying it waits for the task to finish if it runs, and forgets it. The task
  // itself may destroy it, too, and what it uses must then outlive it.
  class Registration;

  enum class Kind : std::uint8_t {
    ahead,      // prepares: never waits for the medium for long, so that appends need not
    recorder,   // flushes and records
    compactor,  // takes its time
  };

  // The running thread of that kind, or an error if none can be started.
  static Result<std::shared_ptr<BackgroundThread>> shared(Kind kind);

  // Whether a task of any log is what calls this.
  static bool calls_this() noexcept;

  virtual ~BackgroundThread() = default;
  virtual std::unique_ptr<Registration> add(Task task) = 0;
};

class BackgroundThread::Registration {
 public:
  virtual ~Registration() = default;

  // Runs the task soon. Any thread; cheap, and may be called under locks.
  virtual void notify() noexcept = 0;

  // Whether the task is what calls this.
  virtual bool runs_here() const noexcept = 0;
};

}  // namespace varve::inline v0::detail
