// SubmitQueue: the calls of Log::submit whose handlers have not run yet.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <mutex>
#include <utility>

#include "varve/batch_view.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/runner.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class SubmitQueue {
 public:
  struct Submission {
    OffsetRange offsets{};
    bool needs_flush = false;
    SubmitHandler done{};
    std::chrono::steady_clock::time_point called{};
    bool refused = false;  // only some batches were appended: flush them, but do not call `done`
  };

  // A list, so that the caller allocates before it appends and add() cannot fail.
  using Submissions = std::list<Submission>;

  void add(Submissions& more) noexcept {
    const std::lock_guard lock(mutex_);
    waiting_.splice(waiting_.end(), more);
  }

  // Completes all waiting submissions in order. make_durable(submission) returns Result<void>; the
  // first call flushes the later submissions too. In a handler this does nothing, unless
  // that handler is `closing` the log.
  template <class MakeDurable>
  void complete(const MakeDurable& make_durable, bool closing) {
    if (runner_.runs_here()) {
      if (handling_ && closing) complete_waiting(make_durable);
      return;
    }
    const std::lock_guard completing(completing_);
    const Runner::Scope running(runner_);
    complete_waiting(make_durable);
  }

  // Completes only the submissions that the previous call saw. A shared sync has often covered those
  // meanwhile, while newer ones would need another. Returns whether it must be called again. Not for a handler.
  template <class MakeDurable>
  bool step(const MakeDurable& make_durable) {
    const std::lock_guard completing(completing_);
    const Runner::Scope running(runner_);
    complete_taken(make_durable);
    take_waiting();
    return !taken_.empty();
  }

  bool runs_here() const noexcept { return runner_.runs_here(); }
  bool handles_here() const noexcept { return runs_here() && handling_; }

 private:
  template <class MakeDurable>
  void complete_waiting(const MakeDurable& make_durable) {
    take_waiting();
    complete_taken(make_durable);
  }

  void take_waiting() noexcept {
    const std::lock_guard lock(mutex_);
    taken_.splice(taken_.end(), waiting_);
  }

  template <class MakeDurable>
  void complete_taken(const MakeDurable& make_durable) {
    while (!taken_.empty()) {
      Submissions next;
      next.splice(next.end(), taken_, taken_.begin());
      const Submission& one = next.front();
      Result<OffsetRange> result = one.offsets;
      const auto flush = [&] {
        if (const Result<void> durable = make_durable(one); !durable) result = durable.error();
      };
      if (one.needs_flush && !guarded(flush)) result = Error(Errc::failed);
      const bool was_handling = std::exchange(handling_, true);
      if (one.done && !one.refused) (void)guarded([&] { one.done(result); });
      next.clear();  // the handler may own the Log
      handling_ = was_handling;
    }
  }

  std::mutex completing_;  // taken before mutex_
  Runner runner_;
  Submissions taken_;
  bool handling_ = false;
  std::mutex mutex_;
  Submissions waiting_;
};

}  // namespace varve::inline v0::detail
