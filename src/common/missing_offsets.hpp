// The words in which every reader of a topic reports that its position is outside a partition.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include <fmt/format.h>

namespace varve::inline v0::common {

// The partition had the offsets [start, end) when the read began. A position among them was deleted
// during the read.
inline std::string missing_offsets(std::int64_t position, std::int64_t start, std::int64_t end) {
  if (position < 0 || position > end)
    return fmt::format("offset {} is outside the partition's offsets [{}, {})", position, start,
                       end);
  return fmt::format("retention or a trim has deleted offsets [{}, {})", position,
                     std::max(start, position + 1));
}

// The partition has become shorter after a reader had reached `position`.
inline std::string lost_offsets(std::int64_t first, std::int64_t position) {
  return fmt::format("the partition has lost offsets [{}, {}), and new records reuse them", first,
                     position);
}

}  // namespace varve::inline v0::common
