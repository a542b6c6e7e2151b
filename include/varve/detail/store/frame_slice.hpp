// FrameSlice: some records of a large frame, verified by BlockSums without the rest of the frame.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/detail/base/endian.hpp"
#include "varve/detail/store/block_sums.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/detail/store/native_body.hpp"

namespace varve::inline v0::detail {

struct FrameSlice {
  Bytes records{};                // borrowed from the frame
  std::uint32_t end = 0;          // the index of the record after them
  std::int64_t base_time_ms = 0;  // what their times count from

  // Whether a frame with a valid header is large, and its records are stored one for each offset
  // and without a codec. Looks at unverified bytes, so it is only a hint.
  static bool is_possible(const Frame& frame) noexcept {
    if (frame.body.size() < BlockSums::body_bytes_min || frame.count < 2) return false;
    return frame.header.flags == 0 ||
           (frame.header.flags == flag_compressed && frame.body[0] == std::byte{0});
  }

  // Verifies and returns up to `count` records from index `first` on, of a frame for which
  // is_possible() holds. Nullopt if `sums` does not vouch for them.
  static std::optional<FrameSlice> cut(const Frame& frame, const BlockSums& sums,
                                       std::uint32_t first, std::uint32_t count) noexcept {
    FrameSlice slice;
    slice.end = first + std::min(count, frame.count - first);
    slice.base_time_ms = frame.header.append_time_ms;
    const std::uint64_t start = frame.header.is_compressed() ? compressed_prefix_bytes : 0;
    const std::uint64_t native_bytes = frame.body.size() - start;
    const std::uint64_t width = table_width(native_bytes);
    if (frame.count > native_bytes / (width + 1)) return std::nullopt;
    const std::uint64_t table = frame.body.size() - width * frame.count;
    const std::uint64_t entries = table + width * (first == 0 ? 0 : first - 1);

    // Records tend to be of one size, so theirs can be loaded together with their table entries.
    sums.prefetch(frame, entries);
    sums.prefetch(frame, start + (table - start) * first / frame.count);
    if (start != 0) {
      const auto prefix = parse_compressed_prefix(frame.body, frame.count);
      if (!prefix || prefix->codec || !sums.verify(frame, 0, start)) return std::nullopt;
      slice.base_time_ms = prefix->base_time_ms;
    }
    const auto end_of = [&](std::uint32_t record) -> std::uint64_t {
      const std::byte* const at = frame.body.data() + table + width * record;
      return start + (width == 2 ? load_le<std::uint16_t>(at) : load_le<std::uint32_t>(at));
    };
    const std::uint64_t begin = first == 0 ? start : end_of(first - 1);
    const std::uint64_t end = end_of(slice.end - 1);
    if (!sums.verify(frame, entries, table + width * slice.end)) return std::nullopt;
    if (begin >= end || end > table || !sums.verify(frame, begin, end)) return std::nullopt;
    slice.records =
        frame.body.subspan(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin));
    return slice;
  }
};

}  // namespace varve::inline v0::detail
