#include "varve/detail/base/direct_buffer.hpp"

#include <sys/mman.h>

#include <cstdint>
#include <cstring>
#include <new>

#include "platform/platform.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::size_t large_memory_page_bytes = 2u << 20;

std::byte* map_private_memory(std::size_t size) noexcept {
  void* const mapped =
      ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return mapped == MAP_FAILED ? nullptr : static_cast<std::byte*>(mapped);
}

// Only an aligned range gets large pages, so this maps one more and returns what lies around it.
std::byte* map_large_pages(std::size_t size) noexcept {
  constexpr std::size_t extra = large_memory_page_bytes;
  std::byte* const mapped = map_private_memory(size + extra);
  if (mapped == nullptr) return nullptr;
  const std::size_t before = (extra - reinterpret_cast<std::uintptr_t>(mapped) % extra) % extra;
  std::byte* const begin = mapped + before;
  if (before != 0) (void)::munmap(mapped, before);
  (void)::munmap(begin + size, extra - before);
  platform::prefer_large_pages(begin, size);
  return begin;
}

}  // namespace

DirectBuffer::DirectBuffer(std::size_t least_bytes) {
  const bool is_large = least_bytes > 8 * direct_io_alignment;
  const std::size_t unit = is_large ? large_memory_page_bytes : direct_io_alignment;
  const std::size_t whole = (least_bytes + unit - 1) / unit * unit;
  data_ = {is_large ? map_large_pages(whole) : map_private_memory(whole), Free{whole, true}};
  if (data_ && platform::exclude_from_fork(data_.get(), whole) == 0) return;
  void* const heap = ::operator new (least_bytes, std::align_val_t{direct_io_alignment});
  data_ = {static_cast<std::byte*>(heap), Free{least_bytes, false}};
}

DirectBuffer DirectBuffer::of_zeros(std::size_t least_bytes) {
  DirectBuffer buffer(least_bytes);
  if (!buffer.data_.get_deleter().is_mapped) std::memset(buffer.data(), 0, buffer.size());
  return buffer;
}

void DirectBuffer::Free::operator()(std::byte* data) const noexcept {
  if (is_mapped)
    (void)::munmap(data, size);
  else
    ::operator delete (data, std::align_val_t{direct_io_alignment});
}

}  // namespace varve::inline v0::detail
