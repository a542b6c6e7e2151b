// Private memory in large pages, where the system has them.
#pragma once

#include <cstddef>

#include "varve/export.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t large_memory_page_bytes = 2u << 20;

// `size` is a multiple of large_memory_page_bytes. Returns null if there is no memory.
VARVE_EXPORT std::byte* map_large_pages(std::size_t size) noexcept;
VARVE_EXPORT void unmap_large_pages(std::byte* begin, std::size_t size) noexcept;

}  // namespace varve::inline v0::detail
