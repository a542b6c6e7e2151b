#include "varve/detail/base/frame_extent.hpp"

#include <cstring>

#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

static_assert(FrameExtent::first_position == segment_header_bytes);
static_assert(FrameExtent::header_bytes == frame_header_bytes);

std::optional<FrameExtent> frame_extent(Bytes data) noexcept {
  if (data.size() < frame_header_bytes) return std::nullopt;
  alignas(frame_alignment) std::byte aligned[frame_header_bytes];
  std::memcpy(aligned, data.data(), frame_header_bytes);
  const FrameHeader header = load_frame_header(aligned);
  if (header.magic != frame_magic_sealed) return std::nullopt;
  return FrameExtent{header.base_offset, header.body_check, header.frame_bytes(), header.body_bytes,
                     header.is_control()};
}

}  // namespace varve::inline v0::detail
