// Shows the log's lock-free ordering to an application that is built with ThreadSanitizer.
//
// The sanitizer intercepts memcpy in a library that was built without it, but does not see that
// library's atomics. It would therefore report a race on the bytes of every record, and on
// whatever the last owner of a shared_ptr frees.
#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>

// Only ELF linkers accept weak symbols that nothing defines.
#if defined(__SANITIZE_THREAD__) || !defined(__ELF__) || defined(VARVE_PRIVATE)
#define VARVE_ANNOTATE_ORDER 0
#elif defined(__has_feature)
#define VARVE_ANNOTATE_ORDER !__has_feature(thread_sanitizer)
#else
#define VARVE_ANNOTATE_ORDER 1
#endif

namespace varve::inline v0::detail {

// A build with the sanitizer needs none, and annotations would hide faults in the real atomics.
#if VARVE_ANNOTATE_ORDER
// Null in a process without the sanitizer. The names differ from the application's declarations.
#pragma GCC visibility push(default)
[[gnu::weak]] void tsan_acquire(const void*) __asm__("__tsan_acquire");
[[gnu::weak]] void tsan_release(const void*) __asm__("__tsan_release");
[[gnu::weak]] void tsan_ignore_begin(const char*, int) __asm__("AnnotateIgnoreWritesBegin");
[[gnu::weak]] void tsan_ignore_end(const char*, int) __asm__("AnnotateIgnoreWritesEnd");
#pragma GCC visibility pop
#endif

// Call it before a release store to the atomic.
inline void annotate_release([[maybe_unused]] const void* atomic) noexcept {
#if VARVE_ANNOTATE_ORDER
  if (tsan_release != nullptr) [[unlikely]]
    tsan_release(atomic);
#endif
}

// Call it after an acquire load of the atomic.
inline void annotate_acquire([[maybe_unused]] const void* atomic) noexcept {
#if VARVE_ANNOTATE_ORDER
  if (tsan_acquire != nullptr) [[unlikely]]
    tsan_acquire(atomic);
#endif
}

// Hides the thread's accesses until the end of the scope, where something that the sanitizer cannot
// see makes them safe.
class UnseenAccesses {
 public:
  UnseenAccesses(const UnseenAccesses&) = delete;
  UnseenAccesses& operator=(const UnseenAccesses&) = delete;
#if VARVE_ANNOTATE_ORDER
  UnseenAccesses() noexcept {
    if (tsan_ignore_begin != nullptr) [[unlikely]]
      tsan_ignore_begin("", 0);
  }
  ~UnseenAccesses() {
    if (tsan_ignore_end != nullptr) [[unlikely]]
      tsan_ignore_end("", 0);
  }
#else
  UnseenAccesses() noexcept = default;
#endif
};

// Destroys and frees what a reference count has shown to be unused.
template <class T>
struct LastOwnerAllocator {
  using value_type = T;

  LastOwnerAllocator() = default;
  template <class U>
  LastOwnerAllocator(const LastOwnerAllocator<U>& /*other*/) noexcept {}

  T* allocate(std::size_t count) { return std::allocator<T>().allocate(count); }
  void deallocate(T* memory, std::size_t count) noexcept {
    [[maybe_unused]] const UnseenAccesses unseen;
    std::allocator<T>().deallocate(memory, count);
  }
  template <class U>
  void destroy(U* object) noexcept {
    [[maybe_unused]] const UnseenAccesses unseen;
    std::destroy_at(object);
  }

  friend bool operator==(LastOwnerAllocator /*a*/, LastOwnerAllocator /*b*/) noexcept {
    return true;
  }
};

// The core's replacement for std::make_shared.
template <class T, class... Args>
std::shared_ptr<T> new_shared(Args&&... args) {
  return std::allocate_shared<T>(LastOwnerAllocator<std::remove_const_t<T>>(),
                                 std::forward<Args>(args)...);
}

// The same for the result of `new`, where the constructor is private.
template <class T>
std::shared_ptr<T> own_shared(T* object) {
  const auto destroy = [](T* unused) noexcept {
    [[maybe_unused]] const UnseenAccesses unseen;
    delete unused;
  };
  return std::shared_ptr<T>(object, destroy, LastOwnerAllocator<T>());
}

}  // namespace varve::inline v0::detail
