// LeaseTable: the leases that a journal holds, and where their records are.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "varve/detail/base/try.hpp"
#include "varve/detail/replay/journal_format.hpp"

namespace varve::inline v0::detail {

struct Lease {
  std::optional<std::string> path{};  // of its log; nullopt: no lease record was found
  std::uint64_t needed_from = 0;
  std::uint32_t renewals = 0;         // see JournalMark
  std::vector<RecordPlace> frames{};  // by ascending offset
  bool in_use = false;                // its log is open
  bool is_stored = true;              // false until its first lease record is durable

  // Returns whether there were any.
  bool drop_frames_below(std::uint64_t offset) noexcept {
    return std::erase_if(frames, [&](const RecordPlace& one) { return one.offset < offset; }) != 0;
  }
};

using LeaseTable = std::unordered_map<std::uint64_t, Lease>;
using FramesVisitor = std::function<Result<void>(const JournalRecord&)>;

inline void note_journal_record(LeaseTable& leases, const JournalRecord& record,
                                const RecordPlace& place) {
  if (record.kind == JournalKind::release) {
    leases.erase(record.lease);
  } else if (record.kind == JournalKind::frames) {
    leases[record.lease].frames.push_back(place);
  } else {
    Lease& lease = leases[record.lease];
    lease.path = text(record.data);
    lease.needed_from = record.needed_from;
    lease.renewals = record.renewals;
    lease.drop_frames_below(record.needed_from);
  }
}

// Keeps only the leases that have all their records in a journal that begins at `start`.
inline void keep_complete_leases(LeaseTable& leases, Offset start) {
  std::erase_if(leases, [&](const auto& one) {
    return !one.second.path || one.second.needed_from < start.value;
  });
}

inline Error unknown_lease() {
  return {Errc::corrupt, "it was replaced, or it and the log are copies from different times"};
}

}  // namespace varve::inline v0::detail
