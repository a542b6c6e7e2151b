// Shows the log's lock-free ordering to an application that is built with ThreadSanitizer.
//
// The sanitizer intercepts memcpy in a library that was built without it, but does not see that
// library's atomics. It would therefore report a race on the bytes of every record, and on
// whatever the last owner of a shared_ptr frees.
#pragma once

// Only ELF linkers accept weak symbols that nothing defines.
#if defined(__SANITIZE_THREAD__) || !defined(__ELF__)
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

// Runs `release`, which frees what a reference count has shown to be unused.
template <class Release>
void release_as_last_owner(Release release) noexcept {
#if VARVE_ANNOTATE_ORDER
  if (tsan_ignore_begin != nullptr && tsan_ignore_end != nullptr) [[unlikely]] {
    tsan_ignore_begin("", 0);
    release();
    tsan_ignore_end("", 0);
    return;
  }
#endif
  release();
}

}  // namespace varve::inline v0::detail
