// Replaces a run of damaged entries with another replica's copies.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>

#include "raft/protocol/messages.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::raft {

// Each entry takes a sync, and other groups wait for the same disk thread.
inline constexpr std::size_t repair_entries_max = 256;

inline ReplicaEntry stored_form(const FetchedEntry& entry) noexcept {
  return {{entry.epoch}, entry.records, entry.check, entry.body};
}

// Repairs the entry after `from`, and those after it for as long as they are damaged too. Returns
// their number, or the error. If a copy after the first does not fit, the run only ends there.
inline Result<std::size_t> repair_entries(ReplicaLog& log, ReplicaPoint from,
                                          std::span<const ReplicaEntry> copies) {
  std::size_t count = 0;
  for (const ReplicaEntry& copy : copies.first(std::min(copies.size(), repair_entries_max))) {
    const auto repaired = log.repair(from, {&copy, 1});
    if (!repaired) {
      const Error& error = repaired.error();
      if (count > 0 && (error == Errc::invalid_argument || error == Errc::corrupt)) break;
      return error;
    }
    ++count;
    from = {from.index + 1, from.offset + copy.records};
    if (const auto next = log.read(from, 1); next || next.error() != Errc::corrupt) break;
  }
  return count;
}

}  // namespace varve::inline v0::raft
