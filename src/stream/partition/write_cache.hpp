// WriteCache: knows whether a partition has acknowledged records that only the page cache had, and
// whether those are lost. See docs/internals/write-caching.md.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "stream/base/context.hpp"
#include "stream/partition/epoch_history.hpp"
#include "stream/partition/unsynced_window.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* cache_mark_files = "_cached";

// A partition's file in that folder. The default stands for a missing file.
struct VARVE_EXPORT CacheMark {
  static constexpr std::string_view synced = "synced";
  static constexpr std::string_view lost = "lost";

  std::uint32_t lost_epoch = 0;  // the last of which this replica may have lost entries
  std::string state{synced};     // or "boot " and Volume::boot_id(), while it caches
  EpochHistory epochs{};         // on a single node, each possible loss begins one

  std::string encode() const;
  // What cannot be read counts as a loss.
  static CacheMark decode(std::string_view stored);
  friend bool operator==(const CacheMark&, const CacheMark&) = default;
};

Result<CacheMark> read_cache_mark(Volume& volume, const std::string& folder);
Result<void> remove_cache_mark(Volume& volume, const std::string& folder);

// For a single node's partition that is not open, and may have become shorter: its next opening
// begins a leader epoch at the end of its log. It blocks, and logs a failure.
void begin_epoch_at_opening(Context& context, const std::string& folder);

// Const members and the public fields are for any thread. The others are for the partition's strand,
// and block.
class WriteCache {
 public:
  WriteCache(Context& context, std::string folder)
      : context_(context), folder_(std::move(folder)) {}

  // Call it once, before the first opening. `on_due` is called on any thread, and must not block. It
  // has the strand call review() if needs_review() says so.
  void attach(Task on_due) { on_due_ = std::move(on_due); }

  // Call these around each opening of the log. `limits`: set if the topic asks for caching.
  Result<void> before_open(const std::optional<FlushLimits>& limits);
  Result<void> after_open(Log& log);
  void after_failed_open(const Error& error);
  void after_close(const Result<void>& closed);
  // Whether the limits let an append that ends at `end` be acknowledged before `log` has synced it.
  bool admit(const Log& log, std::int64_t end, std::uint64_t bytes);
  // Any thread, without blocking. Call it after such an append is written: unless the mark is
  // durable, the result is false, and the append must be synced.
  VARVE_EXPORT bool keeps_unsynced();
  // A partition has the mark only while it gets such appends.
  bool needs_review();
  void review(Log& log);
  // The loss has been repaired or reported.
  void end_loss(std::uint32_t lost_epoch, EpochHistory epochs = {});
  // Of a single node's log with this end. After a loss of the cache, or if the log `was_longer`, a
  // new epoch begins there.
  EpochHistory find_epochs(std::int64_t end, bool was_longer);

  bool is_enabled() const { return is_enabled_; }
  bool has_cached() const { return has_cached_; }
  bool is_lost() const { return is_lost_; }
  std::uint32_t lost_epoch() const { return lost_epoch_; }

  // Shared with a replica's replicator.
  std::atomic<bool> caches_round{false};         // for the next Log::submit
  std::atomic<std::uint64_t> recovery_epoch{0};  // it leads in this one after a loss on a majority
  std::atomic<std::uint64_t> reported_epoch{0};  // the last of those that is dealt with

 private:
  std::string caching_state() const;
  bool is_in_use() const { return Clock::now() < used_at_.load() + idle_time_; }
  void review_at(Clock::time_point when);
  bool update_mark();

  Context& context_;
  const std::string folder_;
  UnsyncedWindow window_;
  EpochHistory epochs_;
  Task on_due_;
  Executor::Timer timer_{};
  Millis idle_time_{0};
  bool is_open_ = false;
  bool has_unsynced_ = false;  // it may have acknowledged records that are not synced
  bool has_warned_ = false;
  bool may_be_marked_ = false;  // the file may have another state than `synced`
  std::atomic<bool> is_enabled_{false};
  std::atomic<bool> is_active_{false};  // the mark is durable
  std::atomic<bool> is_idle_{false};    // no review is pending, so the next use asks for one
  std::atomic<Clock::time_point> used_at_{Clock::time_point::min()};
  std::atomic<bool> has_cached_{false};
  std::atomic<bool> is_lost_{false};
  std::atomic<std::uint32_t> lost_epoch_{0};
};

}  // namespace varve::inline v0::stream
