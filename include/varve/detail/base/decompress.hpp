// Decompression of input whose size is unknown or not trusted.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "varve/compression.hpp"

namespace varve::inline v0::detail {

// Decompresses up to `limit` bytes into `scratch`. It tries `first` bytes, which is not 0, and
// allocates more only as the codec asks for it.
inline Result<std::optional<std::size_t>> decompress_up_to(const Codec& codec, Bytes stored,
                                                           std::size_t first, std::size_t limit,
                                                           std::vector<std::byte>& scratch) {
  for (std::size_t room = std::min(limit, first);; room = room <= limit / 4 ? 4 * room : limit) {
    if (scratch.capacity() < room) scratch = std::vector<std::byte>();  // never holds both buffers
    if (scratch.size() < room) scratch.resize(room);
    auto size = codec.decompress(stored, std::span(scratch).first(room));
    if (!size.has_value() || size->has_value() || room == limit) return size;
  }
}

}  // namespace varve::inline v0::detail
