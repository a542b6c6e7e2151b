#include "simos/fiber.hpp"

#include <asm/hwcap2.h>
#include <asm/prctl.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <csignal>
#include <stdexcept>

#include "simos/real.hpp"

namespace varve::simos {
namespace {

constexpr std::size_t stack_bytes = 1u << 20;
constexpr std::size_t guard_bytes = 64u << 10;

void set_thread_pointer(void* pointer) noexcept {
  static const bool has_instruction = (::getauxval(AT_HWCAP2) & HWCAP2_FSGSBASE) != 0;
  if (has_instruction)
    asm volatile("wrfsbase %0" : : "r"(pointer) : "memory");
  else
    VARVE_REAL(syscall)(SYS_arch_prctl, ARCH_SET_FS, pointer);
}

void await(sem_t& semaphore) noexcept {
  while (::sem_wait(&semaphore) != 0) continue;
}

}  // namespace

Fiber::Fiber() : thread_pointer_(__builtin_thread_pointer()), lender_(::pthread_self()) {}

Fiber::Fiber(void (*entry)())
    : stack_(::mmap(nullptr, stack_bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0)) {
  ::sem_init(&lent_, 0, 0);
  ::sem_init(&returned_, 0, 0);
  if (stack_ == MAP_FAILED || VARVE_REAL(pthread_create)(&lender_, nullptr, &lend, this) != 0)
    throw std::runtime_error("cannot create a simulated thread");
  await(lent_);
  ::mprotect(stack_, guard_bytes, PROT_NONE);
  ::getcontext(&start_);
  start_.uc_stack = {stack_, 0, stack_bytes};
  ::sigemptyset(&start_.uc_sigmask);  // or no thread might take a signal
  ::makecontext(&start_, entry, 0);
}

Fiber::~Fiber() {
  if (stack_ == nullptr) return;
  ::sem_post(&returned_);
  VARVE_REAL(pthread_join)(lender_, nullptr);
  ::munmap(stack_, stack_bytes);
}

void* Fiber::lend(void* fiber) {
  Fiber& borrower = *static_cast<Fiber*>(fiber);
  sigset_t all{};
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  borrower.thread_pointer_ = __builtin_thread_pointer();
  ::sem_post(&borrower.lent_);
  await(borrower.returned_);
  return nullptr;
}

// swapcontext() would make a system call for the signal mask.
void Fiber::switch_to(Fiber& next) noexcept {
  has_run_ = true;
  if (__builtin_setjmp(suspended_at_.data()) == 0) next.resume();
}

void Fiber::resume() noexcept {
  set_thread_pointer(thread_pointer_);
  if (!has_run_) ::setcontext(&start_);
  __builtin_longjmp(suspended_at_.data(), 1);
}

}  // namespace varve::simos
