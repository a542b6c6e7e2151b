// Control frames: what a segment says of itself between its records. docs/internals/format.md lists
// them.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "varve/detail/base/endian.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/detail/store/frame_reader.hpp"

namespace varve::inline v0::detail {

struct GapBody {
  std::uint64_t next_offset = 0;
  std::uint64_t next_sequence = 0;
};

// The trimmed head of a segment, whose disk space was given back.
struct Hole {
  std::uint64_t next_offset = 0;  // the log starts here or later
  Position end{};                 // zero: there is no hole
};

struct BeginBody {
  std::uint64_t base_position = 0;
  std::uint64_t predecessor_id = 0;  // 0: none
  std::uint64_t predecessor_end = 0;
};

// The bodies of control frames.
inline std::array<std::byte, begin_body_bytes> encode(const BeginBody& begin) noexcept {
  std::array<std::byte, begin_body_bytes> body{};
  store_le(body.data(), static_cast<std::uint32_t>(ControlKind::segment_begin));
  store_le(body.data() + 8, begin.base_position);
  store_le(body.data() + 16, begin.predecessor_id);
  store_le(body.data() + 24, begin.predecessor_end);
  return body;
}

inline std::array<std::byte, gap_body_bytes> encode(const GapBody& gap) noexcept {
  std::array<std::byte, gap_body_bytes> body{};
  store_le(body.data(), static_cast<std::uint32_t>(ControlKind::gap));
  store_le(body.data() + 8, gap.next_offset);
  store_le(body.data() + 16, gap.next_sequence);
  return body;
}

inline std::array<std::byte, end_body_bytes> encode_end() noexcept {
  std::array<std::byte, end_body_bytes> body{};
  store_le(body.data(), static_cast<std::uint32_t>(ControlKind::segment_end));
  return body;
}

inline std::optional<ControlKind> control_kind(const Frame& frame) noexcept {
  if (!frame.header.is_control() || frame.header.is_entry() || frame.body.size() < 8)
    return std::nullopt;
  return static_cast<ControlKind>(load_le<std::uint32_t>(frame.body.data()));
}

inline std::optional<BeginBody> parse_begin(const Frame& frame) noexcept {
  if (control_kind(frame) != ControlKind::segment_begin || frame.body.size() != begin_body_bytes)
    return std::nullopt;
  const std::byte* at = frame.body.data() + 8;
  return BeginBody{load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + 8),
                   load_le<std::uint64_t>(at + 16)};
}

inline std::optional<GapBody> parse_gap(const Frame& frame) noexcept {
  if (control_kind(frame) != ControlKind::gap || frame.body.size() != gap_body_bytes)
    return std::nullopt;
  const std::byte* at = frame.body.data() + 8;
  return GapBody{load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + 8)};
}

}  // namespace varve::inline v0::detail
