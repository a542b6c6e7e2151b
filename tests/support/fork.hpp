// Forks a test that has other threads.
#pragma once

#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

namespace varve::test {

inline bool other_threads_sleep() {
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    if (task.path().filename() == std::to_string(::syscall(SYS_gettid))) continue;
    std::string stat;
    std::getline(std::ifstream(task.path() / "stat"), stat);
    if (stat.substr(stat.rfind(')') + 1, 3) != " S ") return false;
  }
  return true;
}

// As fork(). A sanitizer's allocator, unlike the C library's, stays locked in the child if another
// thread was in it, so with a sanitizer this first waits until the other threads sleep.
inline pid_t fork_process() {
  const bool has_sanitizer = ::dlsym(RTLD_DEFAULT, "__sanitizer_get_heap_size") != nullptr;
  if (!has_sanitizer) return ::fork();
  // A sleeping thread may be waiting for that lock, so several checks in a row must pass.
  for (int passed = 0; passed < 10; passed = other_threads_sleep() ? passed + 1 : 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return ::fork();
}

}  // namespace varve::test
