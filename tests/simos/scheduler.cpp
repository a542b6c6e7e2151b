#include "simos/scheduler.hpp"

#include <execinfo.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>

#include "varve/detail/base/process.hpp"

namespace varve::simos {
namespace {

Scheduler* the_scheduler = nullptr;
std::uint32_t processes_started = 0;

void print_own_stack() {
  std::array<void*, 48> frames{};
  std::fprintf(stderr, "thread %lu on host %d:\n", this_thread->number,
               this_thread->process->host->id);
  ::backtrace_symbols_fd(frames.data(), ::backtrace(frames.data(), frames.size()), STDERR_FILENO);
}

}  // namespace

thread_local constinit Thread* this_thread = nullptr;

Scheduler& scheduler() noexcept { return *the_scheduler; }

Scheduler::Scheduler(std::uint64_t seed) : random_(seed), preempt_one_in_(8u << random_.below(5)) {
  the_scheduler = this;
  threads_.push_back(std::make_unique<Thread>());
  running_ = this_thread = threads_.back().get();
  running_->process = &start_process(first_host_);
  running_->fiber = std::make_unique<Fiber>();
  running_->self = &this_thread;
  detail::forks = running_->process->number;
}

Scheduler::~Scheduler() {
  alarms_.clear();
  for (const auto& thread : threads_)
    if (thread->self != nullptr) *thread->self = nullptr;
  detail::forks = 0;
}

Process& Scheduler::start_process(Host& host) {
  return *processes_.emplace_back(std::make_unique<Process>(Process{&host, ++processes_started}));
}

void Scheduler::kill(Process& process) {
  process.held_back.clear();
  destroy_threads([&](const Thread& thread) { return thread.process == &process; });
  for (const auto& [address, size] : std::exchange(process.mappings, {})) ::munmap(address, size);
  for (const int descriptor : std::exchange(process.descriptors, {})) ::close(descriptor);
}

void Scheduler::resume(Process& process) {
  process.is_paused = false;
  for (Thread* const thread : std::exchange(process.held_back, {})) ready_.push_back(thread);
}

void Scheduler::destroy_threads(const std::function<bool(const Thread&)>& selects) {
  for (auto& thread : threads_) {
    if (!selects(*thread)) continue;
    end_wait(*thread, false);
    std::erase(ready_, thread.get());
    if (thread->self != nullptr) *thread->self = nullptr;
    thread.reset();
  }
  std::erase(threads_, nullptr);
}

Thread& Scheduler::spawn(Process& process, std::function<void()> body) {
  destroy_threads([](const Thread& thread) { return thread.has_ended && thread.is_detached; });
  threads_.push_back(std::make_unique<Thread>(
      Thread{&process, ++spawned_, std::move(body), std::make_unique<Fiber>(&enter)}));
  return *ready_.emplace_back(threads_.back().get());
}

void Scheduler::enter() {
  Scheduler& all = scheduler();
  Thread& self = *(this_thread = all.running_);
  self.self = &this_thread;
  std::exchange(self.body, nullptr)();
  self.has_ended = true;
  all.wake(&self);
  all.switch_to(all.choose());
}

Thread* Scheduler::find(pthread_t handle) const {
  for (const auto& thread : threads_)
    if (::pthread_equal(thread->fiber->handle(), handle) != 0) return thread.get();
  return nullptr;
}

void Scheduler::join(Thread& thread) {
  while (!thread.has_ended) wait(&thread);
  destroy_threads([&](const Thread& one) { return &one == &thread; });
}

bool Scheduler::wait(const void* what, Time deadline) {
  Thread& self = *running_;
  self.awaited = what;
  if (what != nullptr) waiters_[what].push_back(&self);
  if (deadline != never) {
    self.timeout = at(deadline, [this, &self] {
      self.timeout.reset();
      end_wait(self, false);
    });
  }
  switch_to(choose());
  return self.was_woken;
}

void Scheduler::end_wait(Thread& thread, bool woken) {
  if (thread.timeout) cancel(*std::exchange(thread.timeout, std::nullopt));
  if (const auto found = waiters_.find(std::exchange(thread.awaited, nullptr));
      found != waiters_.end()) {
    std::erase(found->second, &thread);
    if (found->second.empty()) waiters_.erase(found);
  }
  thread.was_woken = woken;
  ready_.push_back(&thread);
}

int Scheduler::wake(const void* what, int count) {
  int woken = 0;
  for (; woken < count; ++woken) {
    const auto found = waiters_.find(what);
    if (found == waiters_.end()) break;
    end_wait(*found->second[random_.below(found->second.size())], true);
  }
  return woken;
}

void Scheduler::maybe_preempt() {
  if (this_thread->locks_held != 0 || !random_.one_in(preempt_one_in_)) return;
  // A thread that loses its core lets a message or a sync overtake it.
  if (random_.one_in(64)) return sleep(vary(1ms));
  ready_.push_back(running_);
  switch_to(choose());
}

Thread& Scheduler::choose() {
  for (now_ += 1us;;) {
    while (!alarms_.empty() && alarms_.begin()->first <= now_)
      alarms_.extract(alarms_.begin()).mapped()();
    while (!ready_.empty()) {
      std::swap(ready_[random_.below(ready_.size())], ready_.back());
      Thread& next = *ready_.back();
      ready_.pop_back();
      if (!next.process->is_paused) return next;
      next.process->held_back.push_back(&next);
    }
    if (alarms_.empty()) {
      std::fputs("deadlock: every simulated thread waits without a timeout\n", stderr);
      print_stacks();
      std::abort();
    }
    now_ = alarms_.begin()->first;
  }
}

void Scheduler::switch_to(Thread& next) {
  Thread& self = *std::exchange(running_, &next);
  trace_ = test::split_mix(trace_ + next.number) + static_cast<std::uint64_t>(now_.count());
  if (&next == &self) return;
  detail::forks.store(next.process->number, std::memory_order_relaxed);
  self.fiber->switch_to(*next.fiber);
  while (printer_ != nullptr) {
    print_own_stack();
    self.fiber->switch_to(*printer_->fiber);
  }
}

void Scheduler::print_stacks() {
  printer_ = running_;
  for (const auto& thread : threads_) {
    if (thread.get() == running_ || thread->self == nullptr || thread->has_ended) continue;
    ++thread->locks_held;  // the unwinder takes a lock
    running_->fiber->switch_to(*thread->fiber);
    --thread->locks_held;
  }
  printer_ = nullptr;
}

}  // namespace varve::simos
