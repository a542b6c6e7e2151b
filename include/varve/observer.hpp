// Observer: what happened to a log, told as it happens.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/error.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// Reports the progress of a long operation, in bytes read or written.
using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

// A segment of the log: a file of records with consecutive offsets.
struct SegmentInfo {
  std::string file{};                 // name within the log's directory
  OffsetRange offsets{};              // that it covers; compaction leaves some without a record
  std::uint64_t bytes = 0;            // from the file's start to the end of its last frame
  std::optional<Timestamp> newest{};  // greatest timestamp of its records, if it has any
  bool sealed = false;                // complete; only a replica may still have to change its end
};

// Bytes of a file that recovery found unusable, and what that means.
struct Damage {
  std::string file{};
  Position begin{};
  Position end{};
  // Records that are lost or unreadable because of it; empty if none are known.
  OffsetRange offsets{};
  std::string what{};  // for people
};

// What opening a log found and did.
struct RecoveryReport {
  bool clean = true;                   // closed properly before: nothing was scanned
  std::uint64_t segments = 0;          // in the log now
  std::uint64_t segments_scanned = 0;  // read and verified frame by frame
  std::uint64_t records_scanned = 0;   // verified in them
  std::uint64_t bytes_scanned = 0;
  // Intact, but after a tear: written, never durable, never acknowledged as such.
  std::uint64_t frames_dropped = 0;
  std::uint64_t bytes_dropped = 0;  // after the last good frame that are not blank
  std::vector<Damage> torn{};       // the tails that were cut off; nothing acknowledged as durable
  // Durable records that are damaged (a read-only open goes on, and a replica's; others refuse).
  std::vector<Damage> lost{};
  std::vector<std::string> unknown_files{};  // not varve's; kept
  std::chrono::microseconds took{0};
  // A writer found a copy of the manifest damaged, torn or missing. It has written that again from
  // the other copy, or will once the disk has room.
  std::vector<Damage> repairable{};
};

// What compaction did to a log's sealed segments, or would do.
struct CompactionReport {
  bool dry_run = false;  // nothing was changed
  // Over the log; Compaction::key_map_bytes says when there is more than one.
  std::uint64_t passes = 0;
  // Below it a record is the latest of its key, as far as segments are sealed.
  Offset cleaned_offset{};
  std::uint64_t segments_before = 0;
  std::uint64_t segments_after = 0;
  // They hold damage, a gap, or what this version cannot read.
  std::uint64_t segments_left_alone = 0;
  std::uint64_t bytes_before = 0;
  std::uint64_t bytes_after = 0;
  std::uint64_t records_before = 0;
  std::uint64_t records_removed = 0;     // superseded by later ones
  std::uint64_t tombstones_removed = 0;  // whose time was over
  std::uint64_t tombstones_kept = 0;
  std::uint64_t keys = 0;           // the most that a pass had to remember,
  std::uint64_t key_map_bytes = 0;  // and the memory that this took
  std::chrono::milliseconds took{0};
};

// Derive from this class and override the events you need. Calls come on the thread that caused the
// event, never while it holds a lock that an append waits for. That thread may itself be appending,
// so return quickly. Do not call the Log, and do not wait for a thread that closes it. exit() may
// be called, even if that destroys the Log, unless that is replicated. Exceptions are swallowed,
// because the event has already happened.
class Observer {
 public:
  Observer() = default;
  Observer(const Observer&) = delete;
  Observer& operator=(const Observer&) = delete;
  virtual ~Observer() = default;

  virtual void on_recovered(const RecoveryReport&) {}
  virtual void on_rolled(const SegmentInfo& /*sealed*/) {}
  virtual void on_removed(const SegmentInfo&) {}
  virtual void on_compacted(const CompactionReport&) {}  // that changed something
  virtual void on_synced(Offset /*durable*/, std::chrono::nanoseconds /*took*/) {}
  // An append was refused for want of room, or soon will be; see Errc::no_space.
  virtual void on_no_space(const Error&) {}

  virtual void on_failed(const Error&) {}  // the log takes no more appends until it is reopened
  // Background work has begun to fail, and is retried. `task` is "preallocation", "compaction", or
  // "housekeeping" for rolls and retention; it is valid during the call. Only compaction reports a
  // lack of space here. Each failure is followed by one recovery, unless the log fails or closes.
  virtual void on_maintenance_failed(std::string_view /*task*/, const Error&) {}
  virtual void on_maintenance_recovered(std::string_view /*task*/) {}
};

}  // namespace varve::inline v0
