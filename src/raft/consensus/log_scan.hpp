// Reading a replica's own log for a restart or for the scrubber. These functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "raft/consensus/entries.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

struct ScannedRange {
  ReplicaPoint begin{}, end{};
  std::uint64_t sum = 0;          // of the entries' epochs, counts and checksums
  std::optional<Error> damage{};  // of the entry after `end`
  bool last = false;              // nothing follows
};

// Verifies entries after `from`: up to the first damage, entry `until`, or about 1 MiB.
ScannedRange scan_range(const ReplicaLog& log, const ReplicaPoint& from, std::uint64_t until);

// The entries after the restart point, which the engine starts with.
struct LogSuffix {
  struct Damage {
    ReplicaPoint position{};  // before the damaged entry
    Error error;
    // It is before the restart point, and hides where the suffix begins.
    bool precedes = false;
  };

  std::vector<OwnedEntry> entries{};  // up to the damage or failure
  std::optional<Damage> damage{};
  std::optional<Error> failure{};
};

LogSuffix read_suffix(const ReplicaLog& log, const ReplicaPoint& from);

}  // namespace varve::inline v0::raft
