#include "varve/detail/base/large_pages.hpp"

#include <sys/mman.h>

#include <cstdint>

#include "platform/platform.hpp"

namespace varve::inline v0::detail {

// Only an aligned range gets large pages, so this maps one more and returns what lies around it.
std::byte* map_large_pages(std::size_t size) noexcept {
  constexpr std::size_t extra = large_memory_page_bytes;
  void* const mapped =
      ::mmap(nullptr, size + extra, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  const std::size_t before = (extra - reinterpret_cast<std::uintptr_t>(mapped) % extra) % extra;
  std::byte* const begin = static_cast<std::byte*>(mapped) + before;
  if (before != 0) (void)::munmap(mapped, before);
  (void)::munmap(begin + size, extra - before);
  platform::prefer_large_pages(begin, size);
  return begin;
}

void unmap_large_pages(std::byte* begin, std::size_t size) noexcept { (void)::munmap(begin, size); }

}  // namespace varve::inline v0::detail
