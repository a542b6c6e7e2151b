// SegmentList: the segments of a log as readers see them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "varve/detail/manifest/segment_table.hpp"
#include "varve/detail/segment/segment.hpp"

namespace varve::inline v0::detail {

class SegmentWriter;

// The segment at the log's end, which is still growing.
struct ActiveView {
  Segment segment{};
  std::shared_ptr<const SegmentWriter> writer{};  // null: another process has it
  std::uint64_t base_sequence = 0;
};

// An immutable list: sealed segments in order, then the active one, if there is one.
struct SegmentList {
  SegmentTable sealed{};
  std::shared_ptr<const ActiveView> active{};

  // The sealed segment that holds the offset.
  std::optional<SegmentMeta> find(std::uint64_t offset) const noexcept;
};

inline std::optional<SegmentMeta> SegmentList::find(std::uint64_t offset) const noexcept {
  const std::size_t begun = sealed.count_before(
      [&](const SegmentMeta& segment) { return segment.base_offset <= offset; });
  if (begun == 0) return std::nullopt;
  const SegmentMeta segment = sealed[begun - 1];
  if (offset >= segment.end_offset) return std::nullopt;
  return segment;
}

}  // namespace varve::inline v0::detail
