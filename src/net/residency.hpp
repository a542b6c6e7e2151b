// Finds out whether reading memory would wait for the disk.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/buffer.hpp>
#include <cstdint>
#include <span>
#include <vector>

namespace varve::inline v0::net {

// Whether all pages of the buffers are in memory now. Neighbouring buffers share a system call.
inline bool is_resident(std::span<const asio::const_buffer> buffers) {
  const auto page_bytes = static_cast<std::uintptr_t>(::sysconf(_SC_PAGESIZE));
  const auto address = [](const asio::const_buffer& one) {
    return reinterpret_cast<std::uintptr_t>(one.data());
  };
  std::vector<asio::const_buffer> sorted(buffers.begin(), buffers.end());
  std::ranges::sort(sorted, {}, address);
  std::array<unsigned char, 256> states{};
  for (auto next = sorted.begin(); next != sorted.end();) {
    const auto* const first = static_cast<const char*>(next->data()) - address(*next) % page_bytes;
    const auto base = reinterpret_cast<std::uintptr_t>(first);
    std::size_t pages = 0;
    for (; next != sorted.end() && (address(*next) - base) / page_bytes <= pages; ++next)
      pages = std::max(pages, (address(*next) - base + next->size() + page_bytes - 1) / page_bytes);
    for (std::size_t page = 0; page < pages; page += states.size()) {
      const auto some = std::span(states).first(std::min(states.size(), pages - page));
      char* const from = const_cast<char*>(first) + page * page_bytes;
      if (::mincore(from, some.size() * page_bytes, some.data()) != 0 ||
          std::ranges::any_of(some, [](unsigned state) { return (state & 1U) == 0; }))
        return false;
    }
  }
  return true;
}

}  // namespace varve::inline v0::net
