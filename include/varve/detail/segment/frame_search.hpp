// Finds a frame of a growing segment without an index, and without walking the frames before it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "varve/detail/index/index.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/segment/segment_scan.hpp"
#include "varve/detail/store/format.hpp"

namespace varve::inline v0::detail {

// Bisects a file by position. A header's checksum covers its position and the file's salt, so a valid
// one is a frame of this segment, wherever it is found. One thread at a time.
class FrameSearch {
 public:
  // Looks for sealed frames that end by `end`, and begin at or below `offset`. Borrows `file`.
  FrameSearch(const SegmentFile& file, Position end, Offset offset = offset_max) noexcept
      : file_(file), end_(end), offset_(offset) {}

  // The state of a walk before the last such frame, or an earlier one after a read error, damage or
  // frames of very different sizes. Its greatest timestamp is unknown, so it is the greatest possible.
  SegmentState run(const SegmentState& start) {
    auto last = header_in(start.position, frame_header_bytes);
    if (!last) return start;
    int restarts = 4;  // each may only follow a busy writer
    for (Position high = end_;;) {
      const Position next = last->end();
      const std::uint64_t size = last->header.frame_bytes();
      if (size <= searched_frame_bytes_max && next + 4 * size < high) {
        const Position middle{align_frame(next.value + (high - next) / 2)};
        if (const auto found = header_in(middle, size + frame_body_target); follows(found, *last))
          last = found;
        else
          high = middle;
        continue;
      }
      const auto after = header_in(next, frame_header_bytes);
      if (!follows(after, *last)) break;
      last = after;
      if (last->position < high) continue;
      high = end_;  // a larger frame was taken for the end
      if (restarts-- == 0) break;
    }
    return {last->position, last->header.base_offset, last->header.sequence, no_time,
            std::numeric_limits<std::int64_t>::max()};
  }

 private:
  // It is cheaper to read the header of each larger frame than to search through a few of them.
  static constexpr std::uint64_t searched_frame_bytes_max = 128u << 10;

  bool follows(const std::optional<Frame>& frame, const Frame& before) const noexcept {
    return frame && frame->end() <= end_ && frame->header.base_offset >= before.end_offset() &&
           frame->header.base_offset <= offset_.value;
  }

  // The first valid header of a sealed frame within those bytes.
  std::optional<Frame> header_in(Position from, std::uint64_t bytes) {
    window_.resize(std::max(window_.size(), static_cast<std::size_t>(bytes)));
    const std::size_t size =
        file_.file->read_at(from, {window_.data(), static_cast<std::size_t>(bytes)}).value_or(0);
    for (std::size_t at = 0; at + frame_header_bytes <= size; at += frame_alignment) {
      if (load_le<std::uint16_t>(&window_[at + 4]) != frame_magic_sealed) continue;
      const FrameHeader header = load_frame_header(&window_[at]);
      if (header.check == low32(header_hash(header, file_.header.salt, from + at)))
        return Frame{.position = from + at, .header = header, .count = header.count};
    }
    return std::nullopt;
  }

  const SegmentFile& file_;
  const Position end_;
  const Offset offset_;
  std::vector<std::byte> window_;
};

// Stands in for the index of the frames that a scan has skipped. It searches the file for the first
// lookups, and indexes those frames once that has cost about as much. Thread-safe.
class SkippedFrames final : public IndexFallback {
 public:
  // The frames from `start` to `end`. `file` is mapped by the first lookup.
  SkippedFrames(std::shared_ptr<const SegmentFile> file, const SegmentState& start, Position end,
                std::uint32_t index_interval)
      : file_(std::move(file)), start_(start), end_(end), index_interval_(index_interval) {}

  IndexRange around(Offset offset) override {
    if (!is_indexed_.load(std::memory_order_acquire)) {
      if (searches_.fetch_add(1, std::memory_order_relaxed) < end_.value / bytes_per_search) {
        const SegmentState found = FrameSearch(*file_, end_, offset).run(start_);
        return {IndexEntry{found.next_offset, found.position.value, found.newest_ms}};
      }
      build_index();
    }
    return index_->around(offset);
  }

 private:
  // A search takes as long as indexing this many bytes.
  static constexpr std::uint64_t bytes_per_search = 256u << 10;

  // After a read error it lacks the later entries, and readers find those frames by walking.
  void build_index() {
    const std::lock_guard lock(mutex_);
    if (is_indexed_.load()) return;
    index_.emplace(index_interval_);
    MappedSource source = file_->source(end_);
    ScanOptions options{.stop = end_.value, .adopt_sequence = true, .live = true};
    options.skim_from = start_.position;
    options.index = &*index_;
    options.index_after = true;
    (void)scan_segment(source, *file_, end_.value, start_, options);
    is_indexed_.store(true, std::memory_order_release);
  }

  const std::shared_ptr<const SegmentFile> file_;
  const SegmentState start_;
  const Position end_;
  const std::uint32_t index_interval_;
  std::atomic<std::uint64_t> searches_{0};
  std::mutex mutex_;
  std::optional<GrowingIndex> index_;
  std::atomic<bool> is_indexed_{false};
};

}  // namespace varve::inline v0::detail
