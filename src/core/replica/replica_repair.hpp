// ReplicaRepair: overwrites damaged entries with copies from another replica.
#pragma once

#include <cstdint>
#include <span>

#include "append/appender.hpp"
#include "replica/replica_reader.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// The constructor's arguments outlive it.
class ReplicaRepair {
 public:
  ReplicaRepair(LogCore& core, const Appender& appender, const ReplicaReader& reader)
      : core_(core), appender_(appender), reader_(reader) {}

  // See ReplicaLog::repair. Nothing else may change the log's segments meanwhile.
  Result<void> write_over(const ReplicaPoint& from, std::span<const ReplicaEntry> entries) const;

 private:
  Result<std::int64_t> time_before(std::span<const ReplicaEntry> entries, const FrameReader& frames,
                                   const SegmentState& at, const SegmentMeta& meta) const;

  LogCore& core_;
  const Appender& appender_;
  const ReplicaReader& reader_;
};

}  // namespace varve::inline v0::detail
