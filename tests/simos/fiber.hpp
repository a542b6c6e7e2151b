// Fiber: a stack and thread-local variables of its own, run by a kernel thread that others share.
#pragma once

#include <pthread.h>
#include <semaphore.h>
#include <ucontext.h>

#include <array>

namespace varve::simos {

// Only the C library can set up thread-local storage, so each fiber borrows that of a real thread,
// which sleeps. A switch then does not wait for the kernel's scheduler.
class Fiber {
 public:
  Fiber();                          // stands for the calling thread
  explicit Fiber(void (*entry)());  // `entry` must not return
  Fiber(const Fiber&) = delete;
  Fiber& operator=(const Fiber&) = delete;
  ~Fiber();  // destroys its thread-local variables, but does not unwind its stack

  pthread_t handle() const noexcept { return lender_; }

  // Suspends this fiber, which is running.
  [[gnu::noinline]] void switch_to(Fiber& next) noexcept;

 private:
  static void* lend(void* fiber);
  [[noreturn, gnu::noinline]] void resume() noexcept;

  ucontext_t start_{};
  std::array<void*, 5> suspended_at_{};
  bool has_run_ = false;
  void* stack_ = nullptr;
  void* thread_pointer_ = nullptr;
  pthread_t lender_{};
  sem_t lent_{};
  sem_t returned_{};
};

}  // namespace varve::simos
