// The commits of a replica's named readers take no offset, and a segment is named after its first
// offset. So a segment that has only commits cannot roll, and grows until a record arrives.
#pragma once

#include <algorithm>
#include <cstdint>

#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// The size of the active segment if it has no record. Zero also if it is too small to matter.
inline std::uint64_t bytes_without_records(const LogCore& core, const SegmentList& list) noexcept {
  const SegmentWriter* const active = list.active ? list.active->writer.get() : nullptr;
  if (active == nullptr || active->base_offset() != core.marks.end.load()) return 0;
  const std::uint64_t bytes = active->frames_end();
  return bytes >= std::min(core.options.segment_bytes / 2, 64u << 10) ? bytes : 0;
}

}  // namespace varve::inline v0::detail
