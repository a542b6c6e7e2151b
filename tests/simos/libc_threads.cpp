// Replaces the C library's threads, locks, clocks and random numbers.
#include <linux/futex.h>
#include <pthread.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cstdarg>
#include <random>

#include "simos/real.hpp"
#include "simos/scheduler.hpp"

namespace varve::simos {
namespace {

int lock_waiters = 0;  // saves most unlocks the search for one

bool is_wall_clock(clockid_t clock) {
  return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
}

Time deadline_of(const timespec* time, clockid_t clock) {
  if (time == nullptr || duration_of(*time) == forever) return never;
  return duration_of(*time) - (is_wall_clock(clock) ? Scheduler::wall_offset() : Time());
}

int note_lock(int error) {
  if (this_thread != nullptr && error == 0) ++this_thread->locks_held;
  return error;
}

template <class Lock, class TryLock>
int acquire(Lock* lock, TryLock try_lock) {
  scheduler().maybe_preempt();
  while (try_lock(lock) != 0) {
    ++lock_waiters;
    scheduler().wait(lock);
    --lock_waiters;
  }
  return 0;
}

void note_unlock(const void* lock) {
  if (this_thread == nullptr) return;
  --this_thread->locks_held;
  if (lock_waiters != 0) scheduler().wake(lock);
}

int wait_on(pthread_cond_t* condition, pthread_mutex_t* mutex, Time deadline) {
  ::pthread_mutex_unlock(mutex);
  const bool woken = scheduler().wait(condition, deadline);
  ::pthread_mutex_lock(mutex);
  return woken ? 0 : ETIMEDOUT;
}

long futex(const int* word, long operation, int value, const timespec* time) {
  const long command = operation & FUTEX_CMD_MASK;
  if (command == FUTEX_WAKE || command == FUTEX_WAKE_BITSET) return scheduler().wake(word, value);
  if (*word != value) return result_of(EAGAIN);
  const clockid_t clock =
      (operation & FUTEX_CLOCK_REALTIME) != 0 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
  const Time deadline = command == FUTEX_WAIT && time != nullptr
                            ? scheduler().now() + duration_of(*time)
                            : deadline_of(time, clock);
  return result_of(scheduler().wait(word, deadline) ? 0 : ETIMEDOUT);
}

}  // namespace
}  // namespace varve::simos

using namespace varve::simos;

unsigned std::random_device::_M_getval() {
  unsigned value = 0;
  while (::getrandom(&value, sizeof value, 0) < 0) continue;
  return value;
}

extern "C" {

int pthread_create(pthread_t* handle, const pthread_attr_t* attributes, void* (*body)(void*),
                   void* argument) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_create)(handle, attributes, body, argument);
  try {
    *handle = scheduler().spawn(*this_thread->process, [=] { body(argument); }).fiber->handle();
  } catch (const std::exception&) {
    return EAGAIN;
  }
  return 0;
}

int pthread_join(pthread_t handle, void** result) {
  Thread* const thread = this_thread != nullptr ? scheduler().find(handle) : nullptr;
  if (thread == nullptr) return VARVE_REAL(pthread_join)(handle, result);
  if (thread == this_thread) return EDEADLK;
  scheduler().join(*thread);
  return 0;
}

int pthread_detach(pthread_t handle) noexcept {
  Thread* const thread = this_thread != nullptr ? scheduler().find(handle) : nullptr;
  if (thread == nullptr) return VARVE_REAL(pthread_detach)(handle);
  thread->is_detached = true;
  return 0;
}

int pthread_once(pthread_once_t* once, void (*initialize)()) {
  if (this_thread == nullptr) return VARVE_REAL(pthread_once)(once, initialize);
  constexpr int in_progress = 1;
  while ((*once & in_progress) != 0) scheduler().sleep(1ms);
  ++this_thread->locks_held;
  const int error = VARVE_REAL(pthread_once)(once, initialize);
  --this_thread->locks_held;
  return error;
}

int pthread_mutex_trylock(pthread_mutex_t* mutex) noexcept {
  return note_lock(VARVE_REAL(pthread_mutex_trylock)(mutex));
}

int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_mutex_lock)(mutex);
  return acquire(mutex, &pthread_mutex_trylock);
}

int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
  note_unlock(mutex);
  return VARVE_REAL(pthread_mutex_unlock)(mutex);
}

int pthread_rwlock_tryrdlock(pthread_rwlock_t* lock) noexcept {
  return note_lock(VARVE_REAL(pthread_rwlock_tryrdlock)(lock));
}

int pthread_rwlock_trywrlock(pthread_rwlock_t* lock) noexcept {
  return note_lock(VARVE_REAL(pthread_rwlock_trywrlock)(lock));
}

int pthread_rwlock_rdlock(pthread_rwlock_t* lock) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_rwlock_rdlock)(lock);
  return acquire(lock, &pthread_rwlock_tryrdlock);
}

int pthread_rwlock_wrlock(pthread_rwlock_t* lock) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_rwlock_wrlock)(lock);
  return acquire(lock, &pthread_rwlock_trywrlock);
}

int pthread_rwlock_unlock(pthread_rwlock_t* lock) noexcept {
  note_unlock(lock);
  return VARVE_REAL(pthread_rwlock_unlock)(lock);
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
  if (this_thread == nullptr) return VARVE_REAL(pthread_cond_wait)(condition, mutex);
  return wait_on(condition, mutex, never);
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex,
                           const timespec* time) {
  if (this_thread == nullptr) return VARVE_REAL(pthread_cond_timedwait)(condition, mutex, time);
  // The condition's clock is private, but the two clocks are decades apart.
  const bool is_wall = duration_of(*time) > Scheduler::wall_offset() / 2;
  return wait_on(condition, mutex, deadline_of(time, is_wall ? CLOCK_REALTIME : CLOCK_MONOTONIC));
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const timespec* time) {
  if (this_thread == nullptr)
    return VARVE_REAL(pthread_cond_clockwait)(condition, mutex, clock, time);
  return wait_on(condition, mutex, deadline_of(time, clock));
}

int pthread_cond_signal(pthread_cond_t* condition) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_cond_signal)(condition);
  scheduler().wake(condition, 1);
  return 0;
}

int pthread_cond_broadcast(pthread_cond_t* condition) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(pthread_cond_broadcast)(condition);
  scheduler().wake(condition);
  return 0;
}

int sched_yield() noexcept {
  if (this_thread == nullptr) return VARVE_REAL(sched_yield)();
  scheduler().sleep(20us);
  return 0;
}

int nanosleep(const timespec* time, timespec* left) {
  if (this_thread == nullptr) return VARVE_REAL(nanosleep)(time, left);
  scheduler().sleep(duration_of(*time));
  return 0;
}

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(clock_gettime)(clock, time);
  *time = timespec_of(scheduler().read_clock() +
                      (is_wall_clock(clock) ? Scheduler::wall_offset() : Time()));
  return 0;
}

ssize_t getrandom(void* bytes, size_t size, unsigned flags) {
  if (this_thread == nullptr) return VARVE_REAL(getrandom)(bytes, size, flags);
  return static_cast<ssize_t>(
      scheduler().random().text(size).copy(static_cast<char*>(bytes), size));
}

long syscall(long call, ...) noexcept {
  std::array<long, 6> a{};
  va_list list;
  va_start(list, call);
  for (long& argument : a) argument = va_arg(list, long);
  va_end(list);
  if (this_thread == nullptr || call != SYS_futex)
    return VARVE_REAL(syscall)(call, a[0], a[1], a[2], a[3], a[4], a[5]);
  return futex(reinterpret_cast<const int*>(a[0]), static_cast<int>(a[1]), static_cast<int>(a[2]),
               reinterpret_cast<const timespec*>(a[3]));
}

}  // extern "C"
