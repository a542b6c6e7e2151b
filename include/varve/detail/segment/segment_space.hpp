// SegmentSpace: the room ahead of the records in a segment that is written to. It is reserved on
// the disk and its pages are made before anything is stored there, so that a store neither waits
// nor meets a full disk.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <utility>

#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/store/checked_write.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The kernel handles an aligned range that was written at once as one page. A larger page takes
// less CPU time per byte, but a store into it makes the next sync write all of it.
inline constexpr std::uint64_t small_page_bytes = 4u << 10;
inline constexpr std::uint64_t medium_page_bytes = 64u << 10;
inline constexpr std::uint64_t large_page_bytes = 2u << 20;  // a processor also maps it as one

// How pages are prepared. WritePolicy chooses it.
struct PageShape {
  std::uint64_t page_bytes = small_page_bytes;
  std::uint64_t step_bytes = 128u << 10;  // prepared at once; a multiple of `page_bytes`
};

// The start of a file whose blocks were written before: with the records of a dropped segment, with
// zeros, or with first the one and then the other.
struct OldBytes {
  std::uint64_t bytes = 0;
  std::int64_t dropped_ms = 0;   // without records: when the log last had a use for the zeros
  std::uint64_t end_offset = 0;  // of those records
};

// Space is freed in steps of this size. Steps of 1 MiB already stall syncs.
inline constexpr std::uint64_t free_step_bytes = 256u << 10;

// Schedules the step after one that started at `begin`, so that freeing takes at most a quarter of
// the time. A file system with a journal does the work later, which is why there is a minimum.
inline void pause_freeing(Deadline& next, std::chrono::steady_clock::time_point begin) {
  const auto end = std::chrono::steady_clock::now();
  be_called_at(next, std::max(end + 3 * (end - begin), end + std::chrono::milliseconds(1)));
}

// Any thread.
class SegmentSpace {
 public:
  // Of a file that is ready up to `end`, and outlives it. See Options::reserve_bytes.
  SegmentSpace(const SegmentFile& file, Position end, std::uint32_t reserve_bytes)
      : file_(file), reserve_bytes_(reserve_bytes), ready_(end.value) {}

  std::uint32_t reserve_bytes() const noexcept { return reserve_bytes_; }

  // Up to where bytes may be stored without waiting for anything.
  std::uint64_t ready() const noexcept { return ready_.load(std::memory_order_acquire); }

  // Reserves the first bytes of a new file, or fewer where the disk is nearly full. Returns how
  // many.
  static Result<std::uint64_t> reserve_first(const SegmentFile& file, std::uint32_t reserve_bytes) {
    const std::uint64_t capacity = file.header.capacity;
    return reserve(file, std::min(capacity, least_bytes), first_bytes(capacity, reserve_bytes));
  }

  // Prepares one step of what reserve_first() reserved.
  Result<void> make_first_ready(std::uint64_t reserved, const PageShape& shape,
                                const OldBytes& old = {}) {
    const std::lock_guard lock(mutex_);
    old_end_ = old.bytes;
    dropped_ms_ = old.dropped_ms;
    reserved_ = reserved;
    has_first_room_ = reserved >= first_bytes(capacity(), reserve_bytes_);
    return prepare_to(std::min(reserved, shape.step_bytes), shape);
  }

  // Whether there was as much room for a new file as it wanted.
  bool has_first_room() const noexcept { return has_first_room_; }

  // Reserves room for the bytes up to `end`, and prepares their pages and the rest of that step.
  // The default shape writes nothing to the file.
  Result<void> make_ready(std::uint64_t end, const PageShape& shape = {}) {
    const std::lock_guard lock(mutex_);
    end = std::min(end, capacity());
    if (end <= ready()) return {};
    VARVE_TRY(reserve_to(end, shape.page_bytes));
    return prepare_to(std::min(reserved_, round_up(end, shape.step_bytes)), shape);
  }

  // Whether that is in a large page.
  bool is_large(Position position) const noexcept {
    return position.value >= large_from_.load(std::memory_order_relaxed) &&
           position.value < large_until_.load(std::memory_order_relaxed);
  }

  // Reserves room for the bytes up to `end`, to which somebody is about to write: they are not
  // populated any more.
  Result<void> claim(std::uint64_t end) {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(reserve_to(end));
    // A write to a part of a page would read its old bytes from the disk.
    const std::uint64_t last_page = (end - frame_end_bytes) / small_page_bytes * small_page_bytes;
    if (end > ready() && last_page < old_end_) {
      end = std::min(whole_pages(end), reserved_);
      VARVE_TRY(file_.file->write_zeros({std::max(ready(), last_page)}, {end}));
    }
    if (end > ready_.load(std::memory_order_relaxed)) ready_.store(end, std::memory_order_release);
    return {};
  }

  // Gives back what was made ready after `end`, where nothing will be stored any more.
  void release_after(Position end) {
    const std::lock_guard lock(mutex_);
    if (reserved_ > end.value + small_rest_bytes) file_.file->release(end, {reserved_});
    reserved_ = capacity();  // whoever was about to get more ready need not
    ready_.store(capacity());
  }

  // What may be left of a dropped segment. The bytes are 0 once that was erased.
  OldBytes old() const noexcept { return {old_end_.load(), dropped_ms_.load()}; }

  // Up to where a file without frames has written blocks.
  std::uint64_t written_end() const noexcept { return whole_pages(std::max(ready(), old().bytes)); }

  // Writes `zeros` there, or as many as fit, through another object for the same file. They bypass the
  // cache, and need no sync, because new blocks read as zeros too. Only for a file without frames.
  Result<void> add_zeros(StorageFile& other, Bytes zeros) {
    const std::lock_guard lock(mutex_);
    const Position begin{written_end()};
    const std::uint64_t end = std::min(capacity(), begin.value + zeros.size());
    VARVE_TRY(reserve_to(end));
    VARVE_TRY(
        other.write_uncached(begin, zeros.first(static_cast<std::size_t>(end - begin.value))));
    old_end_ = end;
    return {};
  }

  // The log had a use for the zeros at that time. Deleted records keep their own.
  void keep_zeros(std::int64_t used_ms) noexcept {
    if (!file_.header.is_reused()) dropped_ms_ = used_ms;
  }

  // Erases one step of the old bytes that are not ready for stores. Returns false if none is left.
  Result<bool> erase_step() {
    const std::lock_guard lock(mutex_);
    return erase_step_above(ready());
  }

  // Erases the old bytes after `end`, where nothing is stored meanwhile. `is_final`: nor later.
  Result<void> erase_after(Position end, bool is_final) {
    const std::lock_guard lock(mutex_);
    // A small rest keeps its blocks, for the next segment in this file.
    for (bool more = old_end_ > end.value + small_rest_bytes; more;) {
      VARVE_TRY_ASSIGN(more, erase_step_above(is_final ? end.value : ready()));
    }
    if (end.value < old_end_) VARVE_TRY(file_.file->write_zeros(end, {old_end_}));
    old_end_ = 0;
    return {};
  }

  // Goes on with what another has of the same file. That one has nothing left to do: else a thread
  // that is about to populate more of it would write zeros where there are records by then.
  void take_over(SegmentSpace& other) {
    const std::lock_guard lock(other.mutex_);
    reserved_ = std::exchange(other.reserved_, capacity());
    ready_.store(other.ready_.exchange(capacity()));
    large_from_.store(other.large_from_.load());
    large_until_.store(other.large_until_.load());
    old_end_ = other.old_end_.exchange(0);
    dropped_ms_ = other.dropped_ms_.load();
  }

 private:
  static constexpr std::uint64_t step_bytes_min = 1u << 20;
  static constexpr std::uint64_t step_bytes_max = 16u << 20;
  static constexpr std::uint64_t least_bytes = 16u << 10;
  static constexpr std::uint64_t small_rest_bytes = 64u << 10;
  // What a claim has after its body: padding, the next header and the segment's last frame.
  static constexpr std::uint64_t frame_end_bytes =
      frame_alignment + frame_header_bytes + end_frame_bytes;

  std::uint64_t capacity() const noexcept { return file_.header.capacity; }

  static constexpr std::uint64_t first_bytes(std::uint64_t capacity,
                                             std::uint32_t reserve_bytes) noexcept {
    return std::min(capacity,
                    reserve_bytes == 0 ? step_bytes_min : round_up(reserve_bytes, least_bytes));
  }

  // Reserves `wanted` bytes or, where the disk is nearly full, what is needed now. Returns which.
  static Result<std::uint64_t> reserve(const SegmentFile& file, std::uint64_t least,
                                       std::uint64_t wanted) {
    auto reserved = file.file->allocate(wanted);
    if (reserved) return wanted;
    if (reserved.error() == Errc::no_space && least < wanted) {
      reserved = file.file->allocate(least);
      if (reserved) return least;
    }
    return file.named(reserved.error());
  }

  // The caller holds mutex_, here and below.
  Result<void> reserve_to(std::uint64_t end, std::uint64_t page_bytes = small_page_bytes) {
    if (end <= reserved_) return {};
    if (reserved_ == 0) VARVE_TRY(renew_inherited());
    // A reopened log may take only a small record, which then does not change the file's size.
    if (reserved_ == 0 && reserve_bytes_ == 0) {
      const std::uint64_t pages = std::min(capacity(), whole_pages(end));
      VARVE_TRY_ASSIGN(reserved_, reserve(file_, pages, pages));
      return {};
    }
    std::uint64_t step = std::clamp(capacity() / 8, step_bytes_min, step_bytes_max);
    if (reserve_bytes_ != 0) {
      const std::uint64_t growth =
          std::min(std::bit_ceil(end), round_up(capacity() / 8, least_bytes));
      step = std::min(step, std::max(growth, first_bytes(capacity(), reserve_bytes_)));
    }
    const std::uint64_t wanted = std::min(capacity(), round_up(round_up(end, step), page_bytes));
    const std::uint64_t least = std::min(capacity(), round_up(end, least_bytes));
    VARVE_TRY_ASSIGN(reserved_, reserve(file_, least, wanted));
    return {};
  }

  // The last writer may have left unwritten pages after the end. Some keep their blocks, which a
  // full disk may not give back.
  Result<void> renew_inherited() {
    constexpr std::uint64_t kept_bytes = 256u << 10;
    StorageFile& file = *file_.file;
    const Position begin{whole_pages(ready())};
    VARVE_TRY_ASSIGN(const std::uint64_t size, file.size());
    const Position kept = std::min(Position{size}, begin + kept_bytes);
    if (kept.value < size) VARVE_TRY(file.resize(kept.value));
    return renew_pages(file, begin, kept);
  }

  Result<void> prepare_to(std::uint64_t end, const PageShape& shape) {
    const std::uint64_t begin = ready_.load(std::memory_order_relaxed);
    if (end <= begin) return {};
    // Page faults make only small pages, and would read old bytes from the disk. Nothing was stored
    // here yet, so zeros may be written.
    if (shape.page_bytes > small_page_bytes || begin < old_end_)
      VARVE_TRY(write_pages(begin, end, shape.page_bytes));
    VARVE_TRY(file_.mapping->populate({begin}, {end}));
    if (shape.page_bytes == large_page_bytes) note_large(begin, end);
    ready_.store(end, std::memory_order_release);
    return {};
  }

  // The rest of a large page is written in medium ones: one write would make a page nearly as large.
  Result<void> write_pages(std::uint64_t begin, std::uint64_t end, std::uint64_t page_bytes) const {
    for (std::uint64_t at = begin; at < end;) {
      const std::uint64_t size =
          at % page_bytes == 0 ? page_bytes : std::min(page_bytes, medium_page_bytes);
      const std::uint64_t next = std::min(end, round_up(at + 1, size));
      VARVE_TRY(file_.file->write_zeros({at}, {next}));
      at = next;
    }
    return {};
  }

  Result<bool> erase_step_above(std::uint64_t floor) {
    if (whole_pages(floor) >= old_end_) return false;
    const std::uint64_t end = std::max(old_end_.load(), reserved_);
    const std::uint64_t begin = std::max(whole_pages(floor), end - std::min(end, free_step_bytes));
    reserved_ = std::min(reserved_, begin);
    VARVE_TRY(file_.file->erase({begin}, {end}));
    old_end_ = std::min(old_end_.load(), begin);
    return true;
  }

  void note_large(std::uint64_t begin, std::uint64_t end) noexcept {
    if (begin > large_until_.load(std::memory_order_relaxed))
      large_from_.store(round_up(begin, large_page_bytes), std::memory_order_relaxed);
    if (end > large_until_.load(std::memory_order_relaxed))
      large_until_.store(end, std::memory_order_relaxed);
  }

  const SegmentFile& file_;
  const std::uint32_t reserve_bytes_;
  bool has_first_room_ = false;  // set before other threads know the segment
  std::atomic<std::int64_t> dropped_ms_{0};
  std::mutex mutex_;
  std::atomic<std::uint64_t> old_end_{0};
  std::uint64_t reserved_ = 0;  // up to where there surely is room
  std::atomic<std::uint64_t> ready_;
  std::atomic<std::uint64_t> large_from_{0};  // where the last run of large pages begins
  std::atomic<std::uint64_t> large_until_{0};
};

}  // namespace varve::inline v0::detail
