// Holds: the reasons for which a node keeps data on its disk. See docs/operations/disk-space.md.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/common.hpp"

namespace varve::inline v0::stream {

enum class HoldKind : std::uint8_t {
  retention,  // all of a topic's records; the other holds of that topic are parts of it
  archived,
  pending_upload,
  transaction,
  restore_window,
  backup,
  retired_copy,
  quarantined_copy,
  backup_copy,  // a backup's temporary files, without the hard links among them
  queue,
  group,  // in a topic that deletes finished jobs
};

struct HoldRule {
  std::string_view name;  // scripts and metrics match it, so it never changes
  std::string_view bound;
  std::string_view remedy;
};

inline constexpr std::array<HoldRule, 11> hold_rules{{
    {"retention", "the topic's retention", "lower its retention, or run 'varve topic trim'"},
    {"archived", "local retention, or low space", "lower the topic's local retention"},
    {"pending-upload", "the topic's retention", "repair the object store; see 'varve health'"},
    {"transaction", "its timeout", "see 'varve transaction list', and abort it"},
    {"restore-window", "cluster.snapshot_spread", "wait, or lower cluster.snapshot_spread"},
    {"backup", "its end, or low space", "wait for the backup, or stop it"},
    {"retired-copy", "until its records are found elsewhere",
     "repair the object store, or start the partition's leader"},
    {"quarantined-copy", "until you delete it", "save the records that you need, and delete it"},
    {"backup-copy", "its download, or the backup's end", "wait for the backup, or stop it"},
    {"queue", "until its jobs are finished",
     "run the queue's workers, resend or trim its dead letters, or run 'varve queue delete'"},
    {"group", "until it has read the records",
     "run the group's consumers, or run 'varve group delete'"},
}};

constexpr const HoldRule& rule_of(HoldKind kind) {
  return hold_rules.at(static_cast<std::size_t>(kind));
}

struct Hold {
  HoldKind kind = HoldKind::retention;
  std::string owner{};  // a backup, producer, queue or folder; empty if it is the topic itself
  std::string topic{};
  std::int64_t bytes = 0;       // that it keeps; several holds can keep the same bytes
  std::optional<Millis> age{};  // of the hold, or of the oldest record that it keeps

  // Gives way because the node needs about `wanted` more bytes, and returns how many that is going
  // to free. It never deletes the last copy of a record, and may wait for the disk. Null if the hold
  // cannot give way.
  std::function<std::int64_t(std::int64_t wanted)> yield{};
};
using Holds = std::vector<Hold>;

// Why a node's disk is as full as it is.
struct DiskReport {
  bool is_full = false;
  std::optional<std::int64_t> available_bytes{};  // to producers; nullopt: no limit is known
  Holds holds{};  // one for each kind, owner and topic, the largest first, and without `yield`

  // For a reply to a client. Returns the number of holds that it has left out.
  std::int64_t keep_largest() {
    constexpr std::int64_t holds_max = 1000;
    const std::int64_t omitted = std::max<std::int64_t>(std::ssize(holds) - holds_max, 0);
    holds.erase(holds.end() - omitted, holds.end());
    return omitted;
  }
};

}  // namespace varve::inline v0::stream
