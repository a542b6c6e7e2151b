// Turns errors and exceptions into the statuses of the C API.
#pragma once

#include <string_view>

#include "varve/c.h"
#include "varve/result.hpp"

// Not in c.h, so that binding generators see plain declarations.
#define VARVE_C_EXPORT __attribute__((visibility("default")))

namespace varve::inline v0::c {

// These set the thread's message and return the status.
int fail(int status, std::string_view message) noexcept;
int fail(const Error& error) noexcept;
int fail_null(const char* function, const char* arguments) noexcept;
int fail_with_current_exception() noexcept;

// What a handler of the application returned. status_of() gives the same status back.
Result<void> result_of(int status, std::string_view handler);

template <class T>
int status_of(const Result<T>& result) noexcept {
  return result.has_value() ? VARVE_OK : fail(result.error());
}

// Returns the status that `work` returns, or that of its exception.
template <class Work>
[[gnu::always_inline]] inline int shielded(Work&& work) noexcept {
#ifdef __cpp_exceptions
  try {
    return work();
  } catch (...) {
    return fail_with_current_exception();
  }
#else
  return work();
#endif
}

}  // namespace varve::inline v0::c
