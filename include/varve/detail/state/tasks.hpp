// Tasks: the background work of a log, a journal or a named reader, on the threads that all of them
// share.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "varve/detail/base/deadline.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Each is a task of its own, so that none waits for another. They stop in this order.
enum class Work : std::uint8_t {
  free_space,  // frees disk space in steps
  write_out,   // see WriteOut
  close_idle,  // unmaps idle segments, also of a read-only log
  prepare,     // gets pages and files ready for appends
  maintain,    // rolls, seals, trims and syncs
  compact,
  complete,  // writes asynchronous appends, and calls their handlers
};

// Thread-safe. A task never runs twice at once. With Background::manual none runs at all.
class VARVE_EXPORT Tasks {
 public:
  // Does what is due, and lowers `next` to when it must run again without a wake(). After an
  // exception it runs again soon.
  using Run = std::function<void(Deadline& next)>;

  explicit Tasks(Background background);
  Tasks(const Tasks&) = delete;
  Tasks& operator=(const Tasks&) = delete;
  ~Tasks();

  bool has_threads() const noexcept { return has_threads_; }

  // Each run locks `owner`, because a callback may destroy the Log. Call it before add().
  void keep_alive(std::weak_ptr<void> owner) noexcept { owner_ = std::move(owner); }

  // Defines a task, which gets its thread at its first wake(). It has no effect on a task that
  // has its thread already, or is stopped.
  void add(Work work, Run run);

  // The same for a task that the log cannot do without: it gets its thread now, or this fails.
  Result<void> start(Work work, Run run);
  Result<void> start(Work work);  // one that was added

  // Runs the task soon. Safe under any lock, after closing and after fork(). Returns false if it is
  // not defined, is stopped, or got no thread.
  bool wake(Work work) noexcept;

  // Whether the caller is one of these tasks.
  bool runs_here() const noexcept;

  // These wait for a running task, unless it is the caller. A stopped task never runs again.
  void stop(Work work) noexcept;
  void stop_before(Work work) noexcept;

  // Stops all tasks and releases the threads. None of these tasks may call it.
  void end() noexcept;

 private:
  struct State;

  const bool has_threads_;
  const std::uint32_t process_;
  std::weak_ptr<void> owner_;
  mutable std::mutex mutex_;  // taken after all other locks of the log
  std::unique_ptr<State> state_;
};

}  // namespace varve::inline v0::detail
