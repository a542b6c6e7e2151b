// Room: whether Options::log_bytes_max, the disk and Options::async_bytes_max allow another append.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "varve/detail/base/holds.hpp"
#include "varve/detail/manifest/segment_table.hpp"
#include "varve/detail/state/watermarks.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// How an error message names a hold of the core.
inline std::string holder_name(const Hold& hold) {
  if (hold.kind == HoldKind::checkpoint) return "the checkpoint";
  if (hold.kind == HoldKind::replication) return "replication";
  if (hold.owner.empty()) return "a Pin or subscription";
  return (hold.kind == HoldKind::pin ? "the pin '" : "the reader or pin '") + hold.owner + "'";
}

// Thread-safe. Only a change of the segment list can fill or free the log, so an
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
  bool is_disk_full() const noexcept { return disk_wanted_.load() != 0; }
  bool is_queue_full() const noexcept { return queue_full_.load(); }
  bool is_available() const noexcept {
    return !log_full_.load() && !is_disk_full() && !is_queue_full();
  }

  // Whether the limit refuses these records. A compacted log is emptied by tombstones.
  bool refuses(std::span<const Record> records, bool compacts) const noexcept {
    if (!is_log_full()) return false;
    const auto is_tombstone = [](const Record& record) { return record.key && !record.value; };
    return !compacts || overfull_.load() || records.empty() ||
           !std::all_of(records.begin(), records.end(), is_tombstone);
  }

  // An append of that size found no disk space when the log ended at `end`.
  void note_no_space(std::uint64_t end, std::uint64_t bytes) noexcept {
    refused_bytes_.store(std::max<std::uint64_t>(bytes, 1));
    refused_at_.store(end);
  }

  // For a caller that is about to wait. The disk counts as full if nothing was appended since such
  // a refusal. Returns whether it does; maintenance must then look for disk_wanted() bytes.
  bool await_disk(std::uint64_t end) noexcept {
    if (refused_at_.load() != end) return false;
    disk_wanted_.store(refused_bytes_.load());
    return true;
  }
  std::uint64_t disk_wanted() const noexcept { return disk_wanted_.load(); }
  void note_disk_free() noexcept {
    disk_wanted_.store(0);
    changed_.notify_all();
  }

  // What has stopped the last attempt at that deletion, if anything has.
  void set_holder(Deletion deletion, std::optional<Hold> hold) noexcept {
    const std::lock_guard lock(holder_mutex_);
    (deletion == Deletion::checkpoint ? checkpoint_holder_ : retention_holder_) = std::move(hold);
  }

  [[gnu::cold]] Error refusal() const {
    std::string text = "Options::log_bytes_max is " + std::to_string(bytes_max_);
    const std::lock_guard lock(holder_mutex_);
    if (const auto& hold = retention_holder_ ? retention_holder_ : checkpoint_holder_)
      text += ", and " + holder_name(*hold) + " holds the records from offset " +
              std::to_string(hold->offset);
    return {Errc::full, text +
                            "; let the readers commit, move the pins that hold back retention, "
                            "truncate the prefix, or raise the limit"};
  }

  // Whether the limit leaves room for the active segment and `bytes` of removed records.
  bool allows(const SegmentTable& sealed, std::uint64_t bytes) const noexcept {
    return bytes_max_ == 0 || bytes_of(sealed) + segment_bytes_ + bytes <= bytes_max_;
  }

  // What the limit counts for a file that will become a segment.
  std::uint64_t as_segment(std::uint64_t bytes) const noexcept {
    return bytes_max_ == 0 ? bytes : std::max<std::uint64_t>(bytes, segment_bytes_);
  }

  // The end of the oldest segments without which the log is not full, or zero. `ahead`: nor after
  // the next roll.
  std::uint64_t end_of_excess(const SegmentTable& sealed, bool ahead) const noexcept {
    std::uint64_t bytes = bytes_of(sealed) + std::uint64_t{segment_bytes_} * (ahead ? 2 : 1);
    std::uint64_t end = 0;
    for (const SegmentMeta& meta : sealed) {
      if (bytes - uncounted(meta) <= bytes_max_) break;
      bytes -= meta.end_position;
      end = meta.end_offset;
    }
    return end;
  }

  // Each of these two is called by one thread at a time.
  void set_sealed(const SegmentTable& sealed) noexcept {
    const std::uint64_t bytes = sealed.empty() ? 0 : bytes_of(sealed) - uncounted(sealed.front());
    overfull_.store(bytes >= segment_bytes_ && bytes - segment_bytes_ >= bytes_max_);
    set(log_full_, bytes + segment_bytes_ > bytes_max_);
  }
  void set_queue_full(bool full) noexcept { set(queue_full_, full); }

  // Notified when room was freed, and when the log closes or fails.
  WatchedEvent& changed() noexcept { return changed_; }

 private:
  static std::uint64_t bytes_of(const SegmentTable& sealed) noexcept {
    std::uint64_t bytes = 0;
    for (const SegmentMeta& meta : sealed) bytes += meta.end_position;
    return bytes;
  }

  // The oldest may be from a larger segment_bytes. Retention deletes it only after more appends.
  std::uint64_t uncounted(const SegmentMeta& oldest) const noexcept {
    return std::max(oldest.end_position, segment_bytes_) - segment_bytes_;
  }

  void set(std::atomic<bool>& flag, bool full) noexcept {
    if (flag.load(std::memory_order_relaxed) == full) return;
    flag.store(full);
    if (!full) changed_.notify_all();
  }

  const std::uint64_t bytes_max_;
  const std::uint32_t segment_bytes_;
  std::atomic<bool> log_full_{false};
  std::atomic<bool> overfull_{false};  // also for tombstones
  std::atomic<bool> queue_full_{false};
  std::atomic<std::uint64_t> refused_at_{~std::uint64_t{0}};
  std::atomic<std::uint64_t> refused_bytes_{0};
  std::atomic<std::uint64_t> disk_wanted_{0};
  WatchedEvent changed_;
  mutable std::mutex holder_mutex_;
  std::optional<Hold> retention_holder_{};  // also of Options::delete_consumed
  std::optional<Hold> checkpoint_holder_{};
};

}  // namespace varve::inline v0::detail
