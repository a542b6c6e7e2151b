// TailSource: the segment in which a log ended without being closed, as the medium has it, for
// recovery.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/frame_reader.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// Reads from the cache where that is safe: it is several times faster than the medium, and after
// the death of a process everything is cached. A cache differs from the medium only where a
// write-back failed. That cannot have happened below the end that a frame proves to have been
// durable, nor where nothing was ever stored, because zeros are written over something only with a
// sync that is repeated until it succeeds. The rest is read from the medium, and so is everything
// if the cache has dropped any of it.
class TailSource final : public ByteSource {
 public:
  // Both outlive it. The file was synced.
  TailSource(const SegmentFile& segment, std::uint64_t size)
      : TailSource(segment, size, look_at_end(segment, size)) {}

  Result<Bytes> at(Position position, std::uint64_t size) override;
  const std::string& name() const noexcept override { return medium_.name(); }

 private:
  // Where the cache can be believed: below `durable`, and from `blank` on if it shows zeros.
  struct Extent {
    Position durable{};
    Position blank{~std::uint64_t{0}};
  };

  TailSource(const SegmentFile& segment, std::uint64_t size, Extent extent);

  static Extent look_at_end(const SegmentFile& segment, std::uint64_t size);

  Extent extent_;
  CachedSource cached_;
  MediumSource medium_;
};

inline constexpr std::uint64_t block_bytes = 4096;

// The first block from which on the cache shows zeros, as after the end of a log; nullopt if it
// does not have all that was looked at.
inline std::optional<std::uint64_t> find_blank_block(const StorageFile& file, std::uint64_t size) {
  alignas(block_bytes) std::array<std::byte, block_bytes> block{};
  std::uint64_t begin = 0;
  std::uint64_t end = (size + block_bytes - 1) / block_bytes;
  while (begin < end) {
    const std::uint64_t middle = begin + (end - begin) / 2;
    const auto got = file.read_cached({middle * block_bytes}, block);
    if (!got || *got == 0) return std::nullopt;
    if (all_zero(Bytes(block).first(*got)))
      end = middle;
    else
      begin = middle + 1;
  }
  return begin;
}

// What is between the two extents is often little, and all that the medium is asked for at once.
inline TailSource::TailSource(const SegmentFile& segment, std::uint64_t size, Extent extent)
    : extent_(extent),
      cached_(*segment.file, segment.name, size),
      medium_(*segment.file, segment.name, size,
              std::clamp<std::uint64_t>(extent.blank.value - extent.durable.value, 256u << 10,
                                        2u << 20)) {}

// Every frame says how far behind it the durable end was when it was written, so the last ones know
// best.
inline TailSource::Extent TailSource::look_at_end(const SegmentFile& segment, std::uint64_t size) {
  const auto blank_block = find_blank_block(*segment.file, size);
  if (!blank_block) return {};
  Extent extent{.blank = {*blank_block * block_bytes}};
  const std::uint64_t used = std::min(size, extent.blank.value);
  // A large frame may begin far ahead of its end.
  for (std::uint64_t back = 64u << 10;; back *= 16) {
    SegmentState from;
    if (used > back + segment_header_bytes) from.position = {align_frame(used - back)};
    CachedSource cached(*segment.file, segment.name, used);
    const auto scan = scan_segment(cached, segment, used, from, {.trust_start = false});
    if (!scan) return {};
    if (scan->proof && *scan->proof > 0)
      extent.durable = {static_cast<std::uint64_t>(*scan->proof) / block_bytes * block_bytes};
    if (scan->first_base_after || from.position == Position{segment_header_bytes}) return extent;
  }
}

inline Result<Bytes> TailSource::at(Position position, std::uint64_t size) {
  const bool durable = position + size <= extent_.durable;
  if (durable || position >= extent_.blank) {
    const auto cached = cached_.at(position, size);
    if (cached && durable)
      return cached->first(std::min<std::uint64_t>(cached->size(), extent_.durable - position));
    if (cached && all_zero(*cached)) return cached;
  }
  return medium_.at(position, size);
}

}  // namespace varve::inline v0::detail
