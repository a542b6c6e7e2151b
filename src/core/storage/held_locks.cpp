#include "storage/held_locks.hpp"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <mutex>
#include <utility>

#include "platform/platform.hpp"

namespace varve::inline v0::detail {
namespace {

constinit std::mutex held_locks_mutex;
constinit HeldLock* held_locks = nullptr;

}  // namespace

HeldLock::~HeldLock() {
  const std::lock_guard lock(held_locks_mutex);
  if (link_ == nullptr) return;
  *link_ = next_;
  if (next_ != nullptr) next_->link_ = link_;
}

void HeldLock::watch(int directory_fd, int file_fd) noexcept {
  [[maybe_unused]] static const int registered = ::pthread_atfork(
      [] { held_locks_mutex.lock(); }, [] { held_locks_mutex.unlock(); }, &release_in_child);
  const std::lock_guard lock(held_locks_mutex);
  directory_fd_ = directory_fd;
  file_fd_ = file_fd;
  if (link_ != nullptr) return;
  link_ = &held_locks;
  next_ = std::exchange(held_locks, this);
  if (next_ != nullptr) next_->link_ = &next_;
}

// It empties the list, because the child may close those numbers and use them for other files.
void HeldLock::release_in_child() noexcept {
  for (HeldLock* one = std::exchange(held_locks, nullptr); one != nullptr; one = one->next_) {
    one->link_ = nullptr;
    const int fresh = ::openat(one->directory_fd_, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fresh < 0) continue;
    platform::replace_descriptor(fresh, one->directory_fd_);
    platform::replace_descriptor(fresh, one->file_fd_);
    (void)::close(fresh);
  }
  held_locks_mutex.unlock();
}

}  // namespace varve::inline v0::detail
