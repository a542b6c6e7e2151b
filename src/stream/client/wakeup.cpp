#include "stream/client/wakeup.hpp"

#include "stream/base/executor.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/per_process.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// Not a broker's timers, which it drops when it closes.
struct WatchTimers {
  Result<void> start() {
    const std::lock_guard lock(starting);
    if (started) return {};
    static constexpr char in_this_library = 0;
    detail::stay_loaded(&in_this_library);  // the thread runs until the process ends
    VARVE_TRY(executor.start(0));
    started = true;
    return {};
  }

  Executor executor{};
  std::mutex starting{};
  bool started = false;
};

}  // namespace

class Wakeup::Waiter : public std::enable_shared_from_this<Waiter> {
 public:
  class Handle final : public detail::WatchSource {
   public:
    explicit Handle(std::shared_ptr<Waiter> waiter) noexcept : waiter_(std::move(waiter)) {}
    bool cancel() noexcept override {
      return process_ == detail::process_generation() && waiter_->take() != nullptr;
    }

   private:
    const std::uint32_t process_ = detail::process_generation();
    const std::shared_ptr<Waiter> waiter_;
  };

  Waiter(Executor& timers, WatchHandler ready) : timers_(timers), ready_(std::move(ready)) {}

  void set_deadline(Clock::time_point when) {
    const std::lock_guard lock(calling_);
    deadline_ = call_at(when);
  }

  // Only the first call that is due reaches the handler.
  Executor::Timer call_at(Clock::time_point when) {
    return timers_.at(when, [self = shared_from_this()] {
      const detail::ThreadRoleScope role(detail::ThreadRole::application);
      const std::lock_guard lock(self->calling_);
      if (const WatchHandler ready = self->take()) ready({});
    });
  }

 private:
  WatchHandler take() noexcept {
    const std::lock_guard lock(calling_);
    timers_.cancel(deadline_);
    return std::exchange(ready_, nullptr);
  }

  Executor& timers_;
  std::recursive_mutex calling_;  // the handler may cancel its own watch
  WatchHandler ready_;
  Executor::Timer deadline_{};
};

void Wakeup::raise() {
  std::unique_lock lock(mutex_);
  raised_ = true;
  const std::shared_ptr<Waiter> waiter = std::move(waiter_);
  lock.unlock();
  if (waiter) (void)detail::guarded([&] { waiter->call_at(Clock::now()); });
}

void Wakeup::lower() {
  const std::lock_guard lock(mutex_);
  raised_ = false;
}

Result<Watch> Wakeup::watch(Millis longest, WatchHandler ready) {
  auto& timers = detail::per_process<WatchTimers>();
  VARVE_TRY(timers.start());
  auto waiter = std::make_shared<Waiter>(timers.executor, std::move(ready));
  Watch watch(std::make_unique<Waiter::Handle>(waiter));
  waiter->set_deadline(Clock::now() + longest);
  const std::lock_guard lock(mutex_);
  if (raised_)
    waiter->call_at(Clock::now());
  else
    waiter_.swap(waiter);
  return watch;
}

}  // namespace varve::inline v0::stream
