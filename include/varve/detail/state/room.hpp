// Room: whether Options::log_bytes_max and Options::async_bytes_max allow another append.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include "varve/detail/manifest/segment_table.hpp"
#include "varve/detail/state/watermarks.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Thread-safe, without a lock. Only a change of the segment list can fill or free the log, so an
// append checks one flag.
class Room {
 public:
  // How often a full log applies retention. A Pin or a reader's pin moves without waking anything.
  static constexpr std::chrono::milliseconds poll_interval{100};

  explicit Room(const Options& options) noexcept
      : bytes_max_(options.log_bytes_max), segment_bytes_(options.segment_bytes) {}

  // Below this limit, a log could be full while retention has nothing to delete.
  static Result<void> check_options(const Options& options) {
    const std::uint64_t limit = options.log_bytes_max;
    const std::uint64_t margin = std::uint64_t{2} * options.segment_bytes;
    if (limit == 0 || (limit >= margin && limit - margin >= options.retention.bytes)) return {};
    return Error(Errc::invalid_argument,
                 "Options::log_bytes_max is " + std::to_string(limit) +
                     ", but must be at least retention.bytes (" +
                     std::to_string(options.retention.bytes) + ") plus twice segment_bytes (" +
                     std::to_string(options.segment_bytes) + "); raise it or lower those");
  }

  // Options::segment_bytes, or a size that suits the limit if the default does not. Space is freed
  // by whole segments, so the log should have several.
  static std::uint32_t segment_bytes_for(const Options& options) noexcept {
    const std::uint64_t limit = options.log_bytes_max;
    const std::uint64_t left = limit - std::min(limit, options.retention.bytes);
    if (limit == 0 || options.segment_bytes != Options().segment_bytes ||
        left / 2 >= options.segment_bytes)
      return options.segment_bytes;
    const std::uint64_t for_batch =
        whole_pages(align_frame(options.batch_bytes_max.value_or(0)) + around_body_bytes);
    const std::uint64_t wanted =
        std::max({left / 8 / 4096 * 4096, for_batch, std::uint64_t{segment_bytes_min}});
    return static_cast<std::uint32_t>(std::min<std::uint64_t>(wanted, options.segment_bytes));
  }

  bool is_log_full() const noexcept { return log_full_.load(std::memory_order_relaxed); }
  bool is_available() const noexcept { return !log_full_.load() && !queue_full_.load(); }

  [[gnu::cold]] Error refusal() const {
    return {
        Errc::full,
        "Options::log_bytes_max is " + std::to_string(bytes_max_) +
            "; truncate the prefix, move the pins that hold back retention, or raise the limit"};
  }

  // Each of these two is called by one thread at a time.
  void set_sealed(const SegmentTable& sealed) noexcept {
    std::uint64_t bytes = 0;
    for (const SegmentMeta& meta : sealed) bytes += meta.end_position;
    // The oldest may be from a larger segment_bytes. Retention deletes it only after more appends.
    if (!sealed.empty())
      bytes -= std::max(sealed.front().end_position, segment_bytes_) - segment_bytes_;
    set(log_full_, bytes + segment_bytes_ > bytes_max_);
  }
  void set_queue_full(bool full) noexcept { set(queue_full_, full); }

  // Notified when room was freed, and when the log closes or fails.
  WatchedEvent& changed() noexcept { return changed_; }

 private:
  void set(std::atomic<bool>& flag, bool full) noexcept {
    if (flag.load(std::memory_order_relaxed) == full) return;
    flag.store(full);
    if (!full) changed_.notify_all();
  }

  const std::uint64_t bytes_max_;
  const std::uint32_t segment_bytes_;
  std::atomic<bool> log_full_{false};
  std::atomic<bool> queue_full_{false};
  WatchedEvent changed_;
};

}  // namespace varve::inline v0::detail
