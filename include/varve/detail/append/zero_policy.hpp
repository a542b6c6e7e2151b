// ZeroPolicy: decides how many zeros the background writes into the spare segment.
//
// A sync that fills new blocks also writes the file's metadata, which takes as long as a small sync
// itself. Zeros in the next file avoid that, but take disk space and double the bytes written. So a
// log must earn them with many small syncs.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "varve/detail/append/write_policy.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// The active segment. All are positions in its file.
struct ActiveBlocks {
  std::uint64_t end = 0;
  std::uint64_t written = 0;  // the blocks below it hold zeros or a dropped segment
  std::uint64_t capacity = 0;
};

// One thread at a time.
class ZeroPolicy {
 public:
  // Written at once. An append's sync may have to wait behind it.
  static constexpr std::uint64_t piece_bytes_max = 256u << 10;

  ZeroPolicy(const Options& options, bool has_journal) noexcept
      : segment_bytes_(options.segment_bytes),
        large_bytes_(options.sync.every_bytes != 0 || options.sync.every.count() > 0
                         ? WritePolicy::small_sync_bytes
                         : WritePolicy::large_sync_bytes),
        is_allowed_(!has_journal && options.reserve_bytes == 0) {}

  std::uint64_t piece_bytes() const noexcept {
    return std::min(piece_bytes_max, whole_pages(segment_bytes_ / 4));
  }

  // The active segment's file was synced. Returns whether it is time to write more zeros.
  bool note_sync(std::uint64_t bytes, std::chrono::nanoseconds took, bool has_new_blocks,
                 std::int64_t now_ms) noexcept {
    if (!is_allowed_ || bytes < tiny_sync_bytes) return false;
    if (debit_if_large(bytes)) return false;
    if (credit_bytes_ == 0) used_ms_ = now_ms;
    credit_bytes_ = std::min(credit_bytes_ + bytes, segment_bytes_);
    if (plain_.count >= plain_syncs_)
      judge(bytes, took);
    else if (has_new_blocks)
      plain_.add(bytes, took);
    step_bytes_ += bytes;
    if (step_bytes_ < std::min(2 * piece_bytes_max, segment_bytes_ / 8)) return false;
    step_bytes_ = 0;
    if (now_ms - std::exchange(used_ms_, now_ms) > step_ms_max) start_over();
    return is_earned();
  }

  // Returns whether that is too much for a small sync. It then counts against the log's small ones.
  bool debit_if_large(std::uint64_t bytes) noexcept {
    if (bytes < large_bytes_) return false;
    credit_bytes_ -= std::min(credit_bytes_, bytes);
    return true;
  }

  // The zeros could not be written, or made the syncs no faster.
  void back_off() noexcept {
    plain_syncs_ = std::clamp(4 * plain_syncs_, rest_syncs_min, rest_syncs_max);
    start_over();
  }

  bool is_earned() const noexcept {
    return plain_.count >= plain_syncs_ && credit_bytes_ >= least_bytes();
  }

  // When the log last asked for zeros. They are freed some time after that.
  std::int64_t used_ms() const noexcept { return used_ms_; }

  // How many the spare is to have in the end. Segments double until they have their full size.
  static std::uint64_t goal_bytes(const ActiveBlocks& active) noexcept {
    return std::min(active.capacity, whole_pages(2 * std::max(active.end, active.written)));
  }

  // How many it is to have by now. They are spread over the active segment's written blocks, but for
  // the first ones, because retention may then be about to drop a file that needs no zeros.
  std::uint64_t wanted_bytes(const ActiveBlocks& active) const noexcept {
    if (!is_earned() || credit_bytes_ < active.end / 2) return 0;
    const std::uint64_t span = std::max(active.written, least_bytes());
    const std::uint64_t goal = goal_bytes(active);
    const std::uint64_t passed = active.end - std::min(active.end, span / 8);
    return std::min(goal, goal * passed / (span * 3 / 4));
  }

  // Whether the log is to roll before its segment is full, because that has only new blocks left and
  // the spare has `spare_bytes` of written ones. Each such segment is larger than the last.
  bool prefers_spare(const ActiveBlocks& active, std::uint64_t spare_bytes) const noexcept {
    const std::uint64_t nearly_full = active.capacity / 8 * 7;
    return active.end >= active.written && active.end >= least_bytes() &&
           active.end < nearly_full && spare_bytes >= std::min(active.end * 3 / 2, nearly_full) &&
           is_earned();
  }

 private:
  // Few of the syncs below this size reach a new block.
  static constexpr std::uint64_t tiny_sync_bytes = 1u << 10;
  // Half of the time after which unused zeros are freed.
  static constexpr std::int64_t step_ms_max = 25'000;
  static constexpr std::uint64_t first_syncs = 64;
  static constexpr std::uint64_t trial_syncs = 512;
  static constexpr std::uint64_t lost_syncs_max = 64;  // a trial ends once it has cost their time
  static constexpr std::uint64_t rest_syncs_min = 4096;
  static constexpr std::uint64_t rest_syncs_max = 65'536;

  struct Syncs {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    std::chrono::nanoseconds took{};
    std::chrono::nanoseconds longest{};

    void add(std::uint64_t more_bytes, std::chrono::nanoseconds time) noexcept {
      ++count;
      bytes += more_bytes;
      took += time;
      longest = std::max(longest, time);
    }
    // Without the longest, which may have met an unrelated stall.
    std::chrono::nanoseconds usual_time() const noexcept { return took - longest; }
    std::chrono::nanoseconds mean() const noexcept {
      return usual_time() / static_cast<std::int64_t>(count - 1);
    }
  };

  std::uint64_t least_bytes() const noexcept {
    return std::min<std::uint64_t>(1u << 20, segment_bytes_ / 4);
  }

  void start_over() noexcept {
    plain_ = trial_ = {};
    credit_bytes_ = 0;
  }

  // Larger syncs can reach the limit of the disk's bandwidth, and zeros then halve their rate. No
  // system call tells of such a limit, so this compares them with the syncs before the zeros.
  void judge(std::uint64_t bytes, std::chrono::nanoseconds took) noexcept {
    trial_.add(bytes, took);
    const bool is_over = trial_.count == trial_syncs;
    const bool are_small = trial_.bytes / trial_.count < WritePolicy::small_sync_bytes;
    const std::uint64_t allowed = trial_.count + (is_over ? 0 : lost_syncs_max);
    if (!are_small && trial_.usual_time() > plain_.mean() * static_cast<std::int64_t>(allowed))
      return back_off();
    if (is_over) trial_ = {};
  }

  const std::uint64_t segment_bytes_;
  const std::uint64_t
      large_bytes_;  // less with a SyncPolicy, for whose syncs nobody may be waiting
  const bool is_allowed_;
  std::uint64_t credit_bytes_ = 0;           // of small syncs, less those of large ones
  std::uint64_t step_bytes_ = 0;             // since the background was last asked
  std::int64_t used_ms_ = 0;                 // when that was
  std::uint64_t plain_syncs_ = first_syncs;  // that earn the zeros
  Syncs plain_{};                            // into new blocks, before the zeros
  Syncs trial_{};                            // with them
};

}  // namespace varve::inline v0::detail
