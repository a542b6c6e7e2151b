// Sealer: makes segments durable, lists them in the manifest as sealed, and writes their indexes.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "append/appender.hpp"
#include "maintenance/named_pins.hpp"
#include "varve/detail/version/version_set.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Only finish() may be called with a lock.
class Sealer {
 public:
  // How many rolled segments may wait, each with an open file, before an append seals them itself.
  // A background thread may fall further behind.
  static constexpr std::size_t rolled_max = 8;
  static constexpr std::size_t rolled_lag_max = 32;

  Sealer(VersionSet& versions, Appender& appender)
      : versions_(versions), core_(versions.core), appender_(appender) {}

  // After opening: continues to drop the page cache where the last writer has stopped. Recovery has
  // sealed the last `recovered_bytes` of the log.
  void recover(std::uint64_t recovered_bytes);

  // Seals the segments that were rolled before the call.
  Result<void> seal_rolled();

  // Also seals the active segment. Unlike a roll, that blocks appends for a sync, but needs no
  // space for the next segment.
  Result<void> seal_all();

  // Rolls `segment` if it is still the active one, or seals it if the disk is full.
  Result<void> roll(const SegmentWriter& segment);

  // See Log::roll.
  Result<Offset> roll_and_seal();

  // Whether more segments wait than the limits above and Options::backlog_bytes_max allow.
  bool is_behind() const noexcept {
    const std::size_t count = core_.current.rolled_count();
    if (count <= 1) return false;
    const bool manual = core_.options.background == Background::manual;
    return count >= (manual ? rolled_max : rolled_lag_max) ||
           core_.current.rolled_bytes() > core_.options.backlog_bytes_max;
  }

  // Returns when is_behind() is false. Seals segments itself unless another thread does.
  Result<void> catch_up();

  // The last step of closing; nothing changes after it. If `all_sealed`, it first marks the log as
  // closed cleanly.
  Result<void> retire(bool all_sealed, NamedPins& pins);

  // After an edit that has moved the end: releases the preallocated space of the segments that
  // were `unrecorded`, and writes the indexes of those that it has sealed.
  void finish(const std::vector<RolledSegment>& unrecorded, const Changes& changes) const;

  // Tells the observers of the sealed and removed segments, and wakes compaction.
  void report(const Changes& changes);

 private:
  Result<Changes> sync_and_commit(std::optional<Synced>& synced);
  Result<std::vector<RolledSegment>> write_out_rolled();
  Result<void> write_index(const SegmentWriter& writer, const SegmentMeta& meta) const;
  Result<void> mark_clean() VARVE_REQUIRES(versions_.locks.change);
  void drop_old_cache() VARVE_REQUIRES(versions_.locks.change);

  VersionSet& versions_;
  LogCore& core_;
  Appender& appender_;
  std::atomic<int> sealing_{0};  // threads in sync_and_commit()
  EventCount sealed_;
  // The page cache was dropped up to this position in the log.
  std::uint64_t cached_from_ VARVE_GUARDED_BY(versions_.locks.change) = 0;
};

}  // namespace varve::inline v0::detail
