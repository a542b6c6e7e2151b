// ReusePolicy: what Options::reuse_segments means for a log. Nothing else in the core reads it.
#pragma once

#include <cstdint>

#include "varve/options.hpp"

namespace varve::inline v0::detail {

// A smaller file is deleted or copied without a noticeable stall.
inline constexpr std::uint64_t small_file_bytes = 1u << 20;

// A disk with less free space runs low.
inline constexpr std::uint64_t ample_bytes = 256u << 20;

struct ReusePolicy {
  static ReusePolicy of(const Options& options) noexcept {
    const bool is_on = options.reuse_segments == true;
    const bool is_off = options.reuse_segments == false;
    const bool is_bounded = options.log_bytes_max != 0;
    const std::uint64_t in_place_bytes = is_off ? ~std::uint64_t{0} : small_file_bytes;
    return {.takes_files = is_on || (!is_off && options.segment_bytes >= small_file_bytes),
            .takes_all = is_on,
            .shrinks_files = options.background != Background::manual || (is_on && !is_bounded),
            .paces_deletion = !is_bounded,
            .erases_at_once = is_off,
            .free_bytes_min = is_on ? 0 : ample_bytes,
            .in_place_bytes_min = is_on ? 0 : in_place_bytes};
  }

  bool takes_files;     // dropped files are kept for new segments, or shrunk
  bool takes_all;       // also small ones, and in a log that seldom begins a segment
  bool shrinks_files;   // a file that is not kept can wait for the next steps
  bool paces_deletion;  // in a bounded log, appends would take the files' space a second time
  bool erases_at_once;  // removed records are erased before their call returns
  std::uint64_t free_bytes_min;      // of the disk, while removed records stay on it
  std::uint64_t in_place_bytes_min;  // a suffix truncation copies a shorter rest of a segment
};

}  // namespace varve::inline v0::detail
