// PageDemand: how a log whose syncs go to a journal gets its next pages.
//
// Its file is synced only by write-backs. Each of them writes all prepared pages as zeros, and the
// next writes them again. So an append prepares only the piece that it needs. The kernel handles an
// aligned piece as one page, which saves CPU time, but also writes it as a whole.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

namespace varve::inline v0::detail {

class PageDemand {
 public:
  // `sync_bytes`: how much a sync of the log's file is expected to write.
  explicit constexpr PageDemand(std::uint64_t sync_bytes) noexcept
      : piece_bytes_(std::bit_ceil(std::clamp(sync_bytes / 32, piece_bytes_min, piece_bytes_max))) {
  }

  constexpr std::uint64_t piece_bytes() const noexcept { return piece_bytes_; }

  // Whether writing the body to the file is cheaper than preparing pieces for it.
  constexpr bool writes_body(std::uint64_t body_bytes) const noexcept {
    return body_bytes >= std::max(piece_bytes_min, piece_bytes_ / 2);
  }

 private:
  static constexpr std::uint64_t piece_bytes_min = 4u << 10;
  static constexpr std::uint64_t piece_bytes_max = 64u << 10;

  std::uint64_t piece_bytes_;
};

}  // namespace varve::inline v0::detail
