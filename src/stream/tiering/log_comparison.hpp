// Whether two logs of one partition have the same batches, with the same outcomes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/partitions.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

using AbortedList = std::vector<AbortedTransaction>;

// The attachment of a partition's object: the aborted transactions that overlap `offsets`.
std::string encode_aborted(const AbortedList& aborted, OffsetRange offsets);
std::optional<AbortedList> decode_aborted(std::string_view attachment);

// The same on every replica that has not compacted `offsets`. It covers whether each batch was
// aborted, because after a restore a transaction with the same batches may end the other way.
Result<std::uint64_t> digest_of(const Log& log, OffsetRange offsets, const AbortedList& aborted);

struct LogDifference {
  std::optional<Offset> at{};  // the first
  bool equal_before = false;   // something was compared, and was equal
  bool superseded = false;     // at the difference, the archived batch has the later epoch
  bool local_damage = false;   // `at` is where the local log cannot be read
  bool unreadable = false;     // the archived log is damaged; the other fields mean nothing
};

// Records that compaction has removed from either log are no difference, nor is damage in `local`
// that an equal batch follows. Errors are those of `local`.
Result<LogDifference> compare_logs(const Log& local, const AbortedList& local_aborted,
                                   const Log& archived, const AbortedList& archived_aborted,
                                   OffsetRange offsets);

}  // namespace varve::inline v0::stream
