// HeadFollower: frees a follower's disk as far as its leader's heads say.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "stream/tiering/archive_head.hpp"
#include "stream/tiering/uploader.hpp"

namespace varve::inline v0::stream {

// It may have older records than its leader, which the leader cannot upload again. So it looks in the
// archive for those that it had when it began to follow, and sets aside the ones that are missing.
class HeadFollower {
 public:
  explicit HeadFollower(Uploader& uploader) : uploader_(uploader) {}

  // Lets local retention have the records that are archived. The rules of HeadLeader apply.
  Result<void> follow(Partition& partition, const PartitionView& view);

 private:
  Result<void> set_aside_missing(Partition& partition, const PartitionView& view,
                                 const ArchiveHead& head);

  Uploader& uploader_;
  std::weak_ptr<PartitionLog> log_;
  Clock::time_point last_turn_{};
  std::int32_t epoch_ = -1;
  std::optional<ArchiveHead> applied_;  // to that log, in that epoch
  Offset old_end_{};                    // of the log when it began to follow
  Offset set_aside_below_{};            // replication may not have let the log delete them yet
};

}  // namespace varve::inline v0::stream
