// WritePolicy: chooses how appended bytes reach the active segment, by how many bytes a sync of its
// file covers.
//
// A sync writes all prepared pages, as zeros if they are still empty, and each of them whole. So few
// are prepared before a sync, and they are small.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <numeric>

#include "varve/detail/segment/segment_space.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

enum class WriteWay : std::uint8_t {
  write_once,  // pages are prepared shortly before their records, so few zeros reach the disk
  stream,      // no sync is in sight: the background prepares large pages, and appends only copy
};

struct WritePlan {
  WriteWay way = WriteWay::write_once;
  PageShape pages{};
  PageShape first_pages{};  // of the next segment
  // A frame body of at least this size is written with write_at(), which needs no prepared pages.
  std::uint64_t written_bytes_min = 0;
  // When fewer than `ahead_bytes_min` are ready after the end, the background prepares
  // `ahead_bytes`. Zero: each append prepares what it needs.
  std::uint64_t ahead_bytes_min = 0;
  std::uint64_t ahead_bytes = 0;
  // The background writes complete pages to the disk before their sync. They are at most medium.
  bool writes_out = false;
  bool prepares_written_bodies = false;  // a body for write_at() gets its step of pages too
};

// One thread at a time. Positions count through all segments.
class WritePolicy {
 public:
  // Below this size, a sync takes little longer than the smallest one.
  static constexpr std::uint64_t small_sync_bytes = 32u << 10;
  // From this size on, a sync unmaps its pages first, and a journal leaves it to the log by default.
  static constexpr std::uint64_t large_sync_bytes = 128u << 10;

  // The log's files are synced up to `position`.
  WritePolicy(const Options& options, bool has_journal, std::uint64_t position) noexcept
      : segment_bytes_(options.segment_bytes),
        reserve_bytes_(options.reserve_bytes),
        has_journal_(has_journal),
        has_sync_policy_(options.sync.every_bytes != 0 || options.sync.every.count() > 0),
        synced_(position) {}

  // The active segment's file was synced up to `position`.
  void note_sync(std::uint64_t position) noexcept {
    recent_[syncs_++ % recent_.size()] = position - std::min(position, synced_);
    synced_ = position;
    sync_bytes_ =
        std::accumulate(recent_.begin(), recent_.end(), std::uint64_t{0}) / recent_.size();
  }

  // The log was truncated, and its files are synced up to its new end.
  void move_end(std::uint64_t position) noexcept { synced_ = position; }

  // For an append that ends at `end`. `journaled`: its sync will go to a journal.
  // `is_written`: its blocks hold zeros or a dropped segment.
  WritePlan plan(std::uint64_t end, bool journaled, bool is_written = false) const noexcept {
    const std::uint64_t overdue = overdue_bytes(end);
    const std::uint64_t expected = std::max(sync_bytes_, overdue);
    if (journaled || is_rarely_synced(end)) {
      WritePlan steady = write_once(expected, 0);
      steady.writes_out = true;
      return steady;
    }
    if (std::max(overdue, sync_bytes_ / 4) >= 4 * large_page_bytes)
      return stream(std::max(4 * overdue, sync_bytes_ / 4));
    if (expected < small_sync_bytes)
      return is_written ? write_once(expected, 0) : in_steps(expected);
    // Appends go on during the syncs of a SyncPolicy, so their speed is worth some zeros.
    const std::uint64_t usual =
        has_sync_policy_ ? std::max(sync_bytes_ / 2, step_bytes) : sync_bytes_ / 16;
    return write_once(expected, std::max(4 * overdue, usual));
  }

  // Whether syncs have become so small that writing a large page dominates each of them.
  bool has_outgrown_large_pages(std::uint64_t end) const noexcept {
    return std::max(sync_bytes_, overdue_bytes(end)) < large_page_bytes / 2;
  }

 private:
  static constexpr std::uint64_t step_bytes = PageShape{}.step_bytes;
  static constexpr std::uint64_t all_reserved = segment_bytes_limit;  // as a step

  // What is unsynced beyond one running sync and the next.
  std::uint64_t overdue_bytes(std::uint64_t end) const noexcept {
    return end - std::min(end, synced_ + 2 * sync_bytes_);
  }

  // One of many logs is synced by its policy, or is too new to have its journal's lease yet.
  bool is_rarely_synced(std::uint64_t end) const noexcept {
    return reserve_bytes_ != 0 && (has_sync_policy_ || (has_journal_ && end < large_sync_bytes));
  }

  // Larger pages take less CPU time per byte, but each sync writes its last page twice.
  static constexpr std::uint64_t page_bytes_for(std::uint64_t sync_bytes) noexcept {
    const std::uint64_t bytes =
        std::max(sync_bytes / 16, std::min(sync_bytes / 4, 4 * small_page_bytes));
    return std::bit_floor(std::clamp(bytes, small_page_bytes, medium_page_bytes));
  }

  // write_at() makes small pages at both ends of a body, so it pays only for several pages.
  std::uint64_t written_bytes_min(std::uint64_t page_bytes) const noexcept {
    return std::min(2 * page_bytes, segment_bytes_ / 4);
  }

  std::uint64_t limit_ahead(std::uint64_t bytes) const noexcept {
    return std::min({bytes, segment_bytes_ / 4, std::uint64_t{16} << 20});
  }

  // For small syncs into new blocks, which also write the file's metadata. Only the first sync of
  // each step does so then. A log with many of them goes to a spare with zeros: see ZeroPolicy.
  WritePlan in_steps(std::uint64_t sync_bytes) const noexcept {
    WritePlan plan = write_once(sync_bytes, 0);
    plan.pages.step_bytes = std::bit_ceil(std::max(4 * sync_bytes, small_sync_bytes));
    plan.prepares_written_bodies = true;
    return plan;
  }

  // Less than a step ahead is not worth waking the background.
  WritePlan write_once(std::uint64_t sync_bytes, std::uint64_t ahead_bytes) const noexcept {
    const std::uint64_t page_bytes = page_bytes_for(sync_bytes);
    const std::uint64_t ahead = ahead_bytes < step_bytes ? 0 : limit_ahead(ahead_bytes);
    return {.way = WriteWay::write_once,
            .pages = {page_bytes, ahead == 0 ? page_bytes : step_bytes},
            .first_pages = ahead == 0 ? PageShape{small_page_bytes, segment_bytes_min}
                                      : PageShape{page_bytes, all_reserved},
            .written_bytes_min = written_bytes_min(page_bytes),
            .ahead_bytes_min = ahead * 3 / 4,
            .ahead_bytes = ahead};
  }

  WritePlan stream(std::uint64_t ahead_bytes) const noexcept {
    const std::uint64_t ahead = limit_ahead(ahead_bytes);
    return {.way = WriteWay::stream,
            .pages = {large_page_bytes, large_page_bytes},
            .first_pages = {medium_page_bytes, all_reserved},
            .written_bytes_min = ~std::uint64_t{0},
            .ahead_bytes_min = ahead * 3 / 4,
            .ahead_bytes = ahead};
  }

  const std::uint64_t segment_bytes_;
  const std::uint64_t reserve_bytes_;
  const bool has_journal_;
  const bool has_sync_policy_;
  std::uint64_t synced_;
  std::size_t syncs_ = 0;
  std::array<std::uint64_t, 4> recent_{};  // the bytes of the last syncs
  std::uint64_t sync_bytes_ = 0;           // their mean
};

}  // namespace varve::inline v0::detail
