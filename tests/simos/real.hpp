// Access to the functions of the C library that the simulation replaces.
#pragma once

#include <dlfcn.h>

#include <atomic>
#include <cerrno>

namespace varve::simos {

// `known` caches the result. It needs no guard, which would call the replaced functions.
inline void* find_real(std::atomic<void*>& known, const char* name) noexcept {
  void* found = known.load(std::memory_order_relaxed);
  if (found != nullptr) return found;
  // Before glibc 2.36, dlsym returns the oldest version of the condition variables.
  found = ::dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2");
  if (found == nullptr) found = ::dlsym(RTLD_NEXT, name);
  known.store(found, std::memory_order_relaxed);
  return found;
}

// The result of a system call that ends with this error number, or with 0.
inline int result_of(int error) noexcept {
  if (error == 0) return 0;
  errno = error;
  return -1;
}

}  // namespace varve::simos

#define VARVE_REAL(name)                                \
  reinterpret_cast<decltype(&::name)>([] {              \
    static constinit std::atomic<void*> known{nullptr}; \
    return ::varve::simos::find_real(known, #name);     \
  }())
