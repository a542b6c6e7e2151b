// ReplicaReader: finds and reads the entries of a replicated log by their index.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "append/appender.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The constructor's arguments outlive it.
class ReplicaReader {
 public:
  ReplicaReader(LogCore& core, const Appender& appender) : core_(core), appender_(appender) {}

  // See ReplicaLog.
  Result<ReplicaPoint> start() const;
  ReplicaPoint end() const;
  Result<ReplicaEntries> read(const ReplicaPoint& from, std::size_t bytes_max) const;
  Result<ReplicaPoint> point_before(Offset offset) const;
  bool is_compacted() const;
  Result<std::optional<Offset>> verify_compacted(Offset from, std::size_t bytes_max) const;

  // Returns the end of the compacted prefix; index 0 if there is none. It is never behind a list of
  // segments that was taken before the call.
  ReplicaPoint prefix_end() const;

  // Returns the segment that holds the entry after `from`.
  Result<Segment> find(const ReplicaPoint& from) const;

  // Returns a walk through that segment's `frames` that is positioned at the entry.
  static Result<SegmentWalk> seek(const Segment& held, const SegmentFrames& frames,
                                  const ReplicaPoint& from);

  // Returns the state before the frame with that sequence number, and indexes the frames up to it.
  static Result<SegmentState> walk_to(const SegmentFile& file, const SegmentMeta& meta,
                                      std::uint64_t sequence, GrowingIndex& index);

 private:
  ReplicaPoint stored_start() const;
  Result<std::optional<Offset>> verify_segment(const SegmentMeta& meta, Offset from,
                                               std::size_t bytes_max) const;
  Result<void> look_at_begin(const Segment& held, SegmentWalk walk) const;
  std::shared_ptr<const void> leave(const Segment& held) const;

  LogCore& core_;
  const Appender& appender_;
};

}  // namespace varve::inline v0::detail
