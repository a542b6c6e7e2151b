#include "varve/detail/base/thread_exit.hpp"

#include <pthread.h>

#include <optional>

#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::detail {
namespace {

void run_thread_exits(void* first) noexcept {
  for (auto* exit = static_cast<ThreadExit*>(first); exit != nullptr; exit = exit->next)
    exit->run();
}

std::optional<pthread_key_t> create_exit_key() noexcept {
  static constinit char in_this_library = 0;
  pthread_key_t key{};
  if (pthread_key_create(&key, &run_thread_exits) != 0) return std::nullopt;
  stay_loaded(&in_this_library);
  return key;
}

}  // namespace

bool at_thread_exit(ThreadExit& exit) noexcept {
  static const std::optional<pthread_key_t> key = create_exit_key();
  if (!key) return false;
  exit.next = static_cast<ThreadExit*>(pthread_getspecific(*key));
  return pthread_setspecific(*key, &exit) == 0;
}

}  // namespace varve::inline v0::detail
