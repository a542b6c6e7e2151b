// TailSource: the segment in which a log ended without being closed, as the medium has it, for
// recovery.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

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
  // Both outlive it. The file was synced, or has a durable end.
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

// A file as one of the two reads that see the cache shows it.
class VisibleSource final : public SlidingSource {
 public:
  using SlidingSource::Read;
  VisibleSource(const SegmentFile& segment, Read read, std::uint64_t size)
      : SlidingSource(*segment.file, segment.name, read, size, 256u << 10) {}
};

// The first block from which on `read` shows zeros, as after the end of a log; nullopt if it does
// not return all that was looked at.
inline std::optional<std::uint64_t> find_blank_block(const StorageFile& file,
                                                     VisibleSource::Read read, std::uint64_t size) {
  alignas(block_bytes) std::array<std::byte, block_bytes> block{};
  std::uint64_t begin = 0;
  std::uint64_t end = (size + block_bytes - 1) / block_bytes;
  while (begin < end) {
    const std::uint64_t middle = begin + (end - begin) / 2;
    const auto got = (file.*read)({middle * block_bytes}, block);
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

// Scans only the last frames before `used`. Every frame says how far behind it the durable end was
// when it was written, so these know best.
inline std::optional<SegmentScan> scan_last_frames(const SegmentFile& segment,
                                                   VisibleSource::Read read, std::uint64_t used) {
  // A large frame may begin far ahead of its end.
  for (std::uint64_t back = 64u << 10;; back *= 16) {
    SegmentState from;
    if (segment.header.is_reused())
      from.next_offset = parse_segment_name(segment.name).value_or(Offset{}).value;
    if (used > back + segment_header_bytes) from.position = {align_frame(used - back)};
    VisibleSource source(segment, read, used);
    auto scan = scan_segment(source, segment, used, from, {.trust_start = false});
    if (!scan) return std::nullopt;
    if (scan->first_base_after || from.position == Position{segment_header_bytes})
      return *std::move(scan);
  }
}

inline TailSource::Extent TailSource::look_at_end(const SegmentFile& segment, std::uint64_t size) {
  const auto blank_block = find_blank_block(*segment.file, &StorageFile::read_cached, size);
  if (!blank_block) return {};
  Extent extent{.blank = {*blank_block * block_bytes}};
  const std::uint64_t used = std::min(size, extent.blank.value);
  const auto scan = scan_last_frames(segment, &StorageFile::read_cached, used);
  if (!scan) return {};
  if (scan->proof && *scan->proof > 0)
    extent.durable = {static_cast<std::uint64_t>(*scan->proof) / block_bytes * block_bytes};
  return extent;
}

// Where the segment seems to end, if the header there proves that all before it was synced. Zeros
// within records can mislead the search, so only a scan of the whole segment confirms the end.
inline std::optional<Position> find_durable_end(const SegmentFile& segment, std::uint64_t size) {
  const auto blank_block = find_blank_block(*segment.file, &StorageFile::read_at, size);
  if (!blank_block) return std::nullopt;
  const std::uint64_t used = std::min(size, *blank_block * block_bytes);
  const auto scan = scan_last_frames(segment, &StorageFile::read_at, used);
  if (!scan || scan->proof != static_cast<std::int64_t>(scan->far_end.position.value))
    return std::nullopt;
  return scan->far_end.position;
}

// Whether the segment already ends as a truncation would leave it: with an empty frame header and
// zeros. After a failed sync the page cache may hold frames that the scan of the disk did not see.
inline Result<bool> needs_no_truncation(const SegmentFile& file, std::uint64_t file_size,
                                        const SegmentScan& scan) {
  if (scan.torn()) return false;
  const Position end = scan.end.position;
  MediumSource medium(*file.file, file.name, file_size, block_bytes);
  VARVE_TRY_ASSIGN(const Frame next, FrameReader(medium, file.header.salt).read(end));
  if (next.state != FrameState::open || next.count != 0) return false;
  std::vector<std::byte> cached(64u << 10);
  for (Position at = end + frame_header_bytes;; at = at + cached.size()) {
    VARVE_TRY_ASSIGN(const std::size_t size, file.file->read_at(at, cached));
    if (!all_zero(Bytes(cached).first(size))) return false;
    if (size < cached.size()) return true;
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
