// What the segment caches of a process share. The count is compiled, so that a process has one
// however it links varve.
#include <sys/mman.h>

#include <cerrno>

#include "varve/detail/state/segment_cache.hpp"

namespace varve::inline v0::detail {

constinit std::atomic<std::size_t> open_in_process{0};

// No call tells it, but the kernel refuses to discard a locked page.
bool locks_new_mappings() noexcept {
  void* const page = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (page == MAP_FAILED) return errno == EAGAIN;  // beyond RLIMIT_MEMLOCK
  const bool locked = ::madvise(page, 1, MADV_DONTNEED) != 0 && errno == EINVAL;
  ::munmap(page, 1);
  return locked;
}

}  // namespace varve::inline v0::detail
