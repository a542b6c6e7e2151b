// The holds of one replica. varve/detail/base/holds.hpp says which deletions each of them stops.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/holds.hpp"
#include "stream/base/executor.hpp"
#include "stream/partition/partition_log.hpp"
#include "varve/detail/base/holds.hpp"

namespace varve::inline v0::stream {

using detail::Deletion;
using HoldList = std::vector<detail::Hold>;

// The offset below which `deletion` may remove records, or `wanted` if that is less.
inline std::int64_t permitted(Deletion deletion, const HoldList& holds, std::int64_t wanted) {
  return as_number(std::min(as_offset(wanted), Offset{detail::limit(deletion, holds).offset}));
}

// What a topic is to the queues.
struct QueueUse {
  bool is_read = false;      // it has the jobs or the dead letters of one
  bool has_letters = false;  // of one that holds back retention

  friend bool operator==(const QueueUse&, const QueueUse&) = default;
};

// A partition refuses its producers for a hold while they have less than `space_min` bytes left.
struct HoldPressure {
  static constexpr std::int64_t never = INT64_MIN;
  static constexpr std::int64_t always = INT64_MAX;

  std::int64_t space_min = never;
  std::string refusal{};  // the message
};

// The records of a replica that one reader has not finished. The amounts are estimates.
struct Backlog {
  std::int64_t bytes = 0;
  std::int64_t kept_bytes = 0;   // those that would be deleted without that reader
  std::int64_t limit_bytes = 0;  // the retention.bytes that it holds back; 0: none
  bool is_overdue = false;       // it has records far older than a retention that it holds back
};

std::string backup_owner(std::uint64_t backup);

// Keeps a partition's records in place until a backup has copied them.
struct BackupHold {
  std::uint64_t token = 0;  // differs for each unbroken hold
  std::int32_t leader_epoch = -1;
  OffsetRange offsets{};  // of the log when the hold began
  // Partition::deleting_below() at that time. A replica may delete those records all the same.
  std::int64_t deleting_below = 0;
  bool only_compacts = false;  // the topic has no retention
  Clock::time_point since = Clock::now();
  std::shared_ptr<Pin> pin{};  // against retention; the last owner may wait for the disk
};

// The holds that do not follow from the log. Any thread. No member blocks or calls anything else, so
// any lock may be held.
class PartitionHolds {
 public:
  // The restore window: commits that a restore from snapshots may have to undo. `stable_offset` is
  // the last stable offset just before the marker.
  void set_window(Millis time);
  void add_commit(std::int64_t stable_offset);

  // Both return the hold that has ended.
  std::optional<BackupHold> add_backup(std::uint64_t backup, BackupHold hold);
  std::optional<BackupHold> remove_backup(std::uint64_t backup);
  std::optional<BackupHold> find_backup(std::uint64_t backup) const;

  void append_to(HoldList& holds) const;

 private:
  struct Commit {
    std::int64_t offset = 0;
    Clock::time_point until{};
  };

  mutable std::mutex mutex_;
  Millis window_{0};
  std::vector<Commit> commits_;  // at most one for each second
  std::map<std::uint64_t, BackupHold> backups_;
};

// The size of the segments that have offsets from `begin` on, and end at or before `end`.
std::int64_t segment_bytes(const std::vector<SegmentInfo>& segments, Offset begin,
                           Offset end = offset_max);

// The time since the record at `offset` was appended; nullopt if it cannot be read. Blocks.
std::optional<Millis> age_at(const PartitionLog& log, std::int64_t offset, std::int64_t now_ms);

}  // namespace varve::inline v0::stream
