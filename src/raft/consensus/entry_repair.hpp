// Replaces a run of damaged entries with another replica's copies.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// Each entry takes a sync, and other groups wait for the same disk thread.
inline constexpr std::size_t repair_entries_max = 256;

// Repairs the entry after `from`, and those after it for as long as they are damaged too. Returns
// their number, or the error of the first. A later failure is met again by the next repair.
inline Result<std::size_t> repair_entries(ReplicaLog& log, ReplicaPoint from,
                                          std::span<const ReplicaEntry> copies) {
  std::size_t count = 0;
  for (const ReplicaEntry& copy : copies.first(std::min(copies.size(), repair_entries_max))) {
    const auto repaired = log.repair(from, {&copy, 1});
    if (!repaired && count == 0) return repaired.error();
    if (!repaired) break;
    ++count;
    from = {from.index + 1, from.offset + copy.records};
    if (const auto next = log.read(from, 1); next || next.error() != Errc::corrupt) break;
  }
  return count;
}

}  // namespace varve::inline v0::raft
