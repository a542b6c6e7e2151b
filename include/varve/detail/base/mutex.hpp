// Mutex: a std::mutex whose use Clang checks with -Wthread-safety.
#pragma once

#include <atomic>
#include <mutex>

#if defined(__clang__)
#define VARVE_LOCKING(attribute) __attribute__((attribute))
#else
#define VARVE_LOCKING(attribute)
#endif

#define VARVE_GUARDED_BY(mutex) VARVE_LOCKING(guarded_by(mutex))
#define VARVE_REQUIRES(...) VARVE_LOCKING(requires_capability(__VA_ARGS__))
#define VARVE_EXCLUDES(...) VARVE_LOCKING(locks_excluded(__VA_ARGS__))
#define VARVE_ACQUIRED_AFTER(...) VARVE_LOCKING(acquired_after(__VA_ARGS__))

namespace varve::inline v0::detail {

class VARVE_LOCKING(capability("mutex")) Mutex {
 public:
  void lock() VARVE_LOCKING(acquire_capability()) { mutex_.lock(); }
  void unlock() VARVE_LOCKING(release_capability()) { mutex_.unlock(); }
  bool try_lock() VARVE_LOCKING(try_acquire_capability(true)) { return mutex_.try_lock(); }

  // For a lambda that runs under the lock: the analysis does not follow a lock into one.
  void assume_held() const noexcept VARVE_LOCKING(assert_capability()) {}

  // Whether another thread holds it at this moment.
  bool is_locked() { return !std::unique_lock(mutex_, std::try_to_lock); }

 private:
  friend class MutexLock;
  std::mutex mutex_;
};

// Holds a Mutex until it is destroyed or unlock() is called.
class VARVE_LOCKING(scoped_lockable) MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) VARVE_LOCKING(acquire_capability(mutex)) : lock_(mutex.mutex_) {}
  MutexLock(Mutex& mutex, std::adopt_lock_t adopt) VARVE_REQUIRES(mutex)
      : lock_(mutex.mutex_, adopt) {}

  // Counts itself in `waiting` until it has the lock.
  MutexLock(Mutex& mutex, std::atomic<int>& waiting) VARVE_LOCKING(acquire_capability(mutex))
      : lock_(mutex.mutex_, std::defer_lock) {
    ++waiting;
    lock_.lock();
    --waiting;
  }

  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;
  ~MutexLock() VARVE_LOCKING(release_capability()) {
    if (lock_) lock_.unlock();
  }

  void unlock() VARVE_LOCKING(release_capability()) { lock_.unlock(); }

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace varve::inline v0::detail
