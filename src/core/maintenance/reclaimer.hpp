// Reclaimer: frees what DiskSpace says is due, where that needs a commit or the appender.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <vector>

#include "maintenance/prefix_trimmer.hpp"
#include "varve/detail/recovery/tail_search.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The caller holds no lock.
class Reclaimer {
 public:
  Reclaimer(VersionSet& versions, Appender& appender, Sealer& sealer, PrefixTrimmer& trimmer)
      : versions_(versions), appender_(appender), sealer_(sealer), trimmer_(trimmer) {}

  // After opening: takes over the tails, and renews the reserve as far as the disk allows.
  void recover(const std::vector<TailedSegment>& tails);

  // Whether there are removed records or files that free_some() must see to.
  bool has_work();

  // Leaves those to the background, or erases them now if it gets no thread.
  void hand_over();

  // One step in the background. Lowers `next` to when the next one is due.
  void free_some(Deadline& next);

  // For a full disk: frees all that was removed or consumed. Returns whether there was anything.
  bool free_now();

  // Deletes the files below the start. Returns whether there were any.
  bool remove_dropped();

  // Ends a call that has moved the start. An error: removed records that had to be erased are not.
  Result<void> finish_trim();

  // Erases the tails of the segments that end at or after this offset.
  Result<void> erase_tails(std::uint64_t end_offset_min = 0);

  // Erases all removed records now, apart from those in a first segment that stays.
  Result<void> erase_all();

  // Before the appender closes, and after the last commit.
  void drain() { (void)erase_head(/*waits=*/false); }
  void close();

 private:
  using Steady = std::chrono::steady_clock;

  std::size_t remove_some(std::size_t& failed);
  void remove_when_due(Deadline& next);
  void erase_when_due(Deadline& next);
  void erase_reused(Deadline& next);
  Result<void> erase_tail(const SegmentMeta& segment);
  Result<void> erase_head(bool waits);
  bool free_head(bool is_full);
  Result<void> rewrite_head() VARVE_REQUIRES(versions_.locks.compaction);
  Result<void> replace_head() VARVE_REQUIRES(versions_.locks.compaction);

  VersionSet& versions_;
  Appender& appender_;
  Sealer& sealer_;
  PrefixTrimmer& trimmer_;
  LogCore& core_ = versions_.core;
  DiskSpace& space_ = core_.space;
  std::mutex freeing_;      // after `compaction`, and before `change`
  bool is_closed_ = false;  // under freeing_; the files may belong to another writer by now
  // Under freeing_: the segment in which this writer has last made a hole, and the hole's end.
  std::uint64_t punched_id_ = 0;
  Position punched_end_{};
  std::atomic<std::size_t> failed_removals_{0};
  std::atomic<Steady::time_point> next_removal_{};
  std::atomic<Steady::time_point> next_erasure_{};
};

}  // namespace varve::inline v0::detail
