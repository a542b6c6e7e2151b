// Cleaning up when a thread ends. A thread_local with a destructor cannot be used for that: glibc
// aborts the process if it has no memory to register one.
#pragma once

#include "varve/export.hpp"

namespace varve::inline v0::detail {

// Keep it in a thread_local.
struct ThreadExit {
  void (*run)() noexcept = nullptr;
  ThreadExit* next = nullptr;
};

// Has `exit.run` called once when this thread ends, but not when the process exits. Returns false
// if the system lacks the resources.
VARVE_EXPORT bool at_thread_exit(ThreadExit& exit) noexcept;

}  // namespace varve::inline v0::detail
