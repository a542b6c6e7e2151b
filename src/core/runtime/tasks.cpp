#include "varve/detail/state/tasks.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <tuple>
#include <utility>

#include "runtime/background_thread.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

struct Tasks::State {
  using Kind = BackgroundThread::Kind;
  using Threads = std::array<std::shared_ptr<BackgroundThread>, 3>;  // by Kind

  struct Task {
    Run run{};
    std::unique_ptr<BackgroundThread::Registration> place{};  // null until it has a thread
    bool is_stopped = false;
  };

  Threads threads{};
  std::array<Task, static_cast<std::size_t>(Work::complete) + 1> tasks{};

  Task& task(Work work) noexcept { return tasks[static_cast<std::size_t>(work)]; }

  // Gives a task that is defined and not stopped its thread.
  Result<void> place(Work work, const std::weak_ptr<void>& owner) {
    Task& one = task(work);
    if (one.place || one.is_stopped || !one.run) return {};
    Kind kind = Kind::recorder;
    if (work == Work::prepare) kind = Kind::ahead;
    if (work == Work::compact) kind = Kind::compactor;
    auto& thread = threads[static_cast<std::size_t>(kind)];
    if (!thread) {
      VARVE_TRY_ASSIGN(thread, BackgroundThread::shared(kind));
    }
    one.place = thread->add([owner, run = one.run] {
      const auto alive = owner.lock();
      Deadline next;
      if (!guarded([&] { run(next); })) next = deadline_after(std::chrono::milliseconds(100));
      return next;
    });
    return {};
  }
};

Tasks::Tasks(Background background)
    : has_threads_(background == Background::thread),
      process_(process_generation()),
      state_(has_threads_ ? std::make_unique<State>() : nullptr) {}

Tasks::~Tasks() {
  if (process_ == process_generation())
    end();
  else
    std::ignore = state_.release();  // whose threads are not here
}

void Tasks::add(Work work, Run run) {
  if (!has_threads_) return;
  const std::lock_guard lock(mutex_);
  state_->task(work).run = std::move(run);
}

Result<void> Tasks::start(Work work, Run run) {
  add(work, std::move(run));
  return start(work);
}

Result<void> Tasks::start(Work work) {
  if (!has_threads_) return {};
  const std::lock_guard lock(mutex_);
  return state_->place(work, owner_);
}

bool Tasks::wake(Work work) noexcept {
  if (!has_threads_ || process_ != process_generation()) return false;
  const std::lock_guard lock(mutex_);
  const auto& place = state_->task(work).place;
  if (!place) (void)guarded([&] { (void)state_->place(work, owner_); });
  if (place) place->notify();
  return place != nullptr;
}

bool Tasks::runs_here() const noexcept {
  if (!has_threads_ || !BackgroundThread::calls_this()) return false;
  const std::lock_guard lock(mutex_);
  return std::any_of(state_->tasks.begin(), state_->tasks.end(),
                     [](const State::Task& one) { return one.place && one.place->runs_here(); });
}

void Tasks::stop(Work work) noexcept {
  if (!has_threads_) return;
  std::unique_ptr<BackgroundThread::Registration> place;  // waits for the task, without the lock
  const std::lock_guard lock(mutex_);
  state_->task(work).is_stopped = true;
  place.swap(state_->task(work).place);
}

void Tasks::stop_before(Work work) noexcept {
  for (int one = 0; one < static_cast<int>(work); ++one) stop(static_cast<Work>(one));
}

void Tasks::end() noexcept {
  if (!has_threads_) return;
  stop_before(Work::complete);
  stop(Work::complete);
  State::Threads threads;  // joined without the lock
  const std::lock_guard lock(mutex_);
  threads.swap(state_->threads);
}

}  // namespace varve::inline v0::detail
