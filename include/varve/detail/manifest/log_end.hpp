// LogEnd: where a log ends, and so where appending goes on.
#pragma once

#include <cstdint>

#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

struct LogEnd {
  std::uint64_t next_offset = 0;
  std::uint64_t next_sequence = 0;
  std::uint64_t next_position = 0;  // counted through all segments
  std::int64_t append_time_ms = no_time;
  std::uint64_t segment_id = 0;   // of the last segment; 0: none
  std::uint64_t segment_end = 0;  // its end position
};

}  // namespace varve::inline v0::detail
