// The boundaries of frames, for modules that transfer segment files without decoding them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/export.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

struct FrameExtent {
  static constexpr std::size_t first_position = 4096;
  static constexpr std::size_t header_bytes = 56;

  std::uint64_t base_offset = 0;
  std::uint64_t body_checksum = 0;
  std::uint64_t frame_bytes = 0;  // header, body and padding
  std::uint32_t body_bytes = 0;
  bool is_control = false;
};

// Nullopt unless `data` begins with the header of a sealed frame. It verifies no checksum.
VARVE_EXPORT std::optional<FrameExtent> frame_extent(Bytes data) noexcept;

}  // namespace varve::inline v0::detail
