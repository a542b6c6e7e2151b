// TieredReplica: the archive of a partition that has several replicas.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "stream/tiering/tiered_partition.hpp"

namespace varve::inline v0::stream {

// The leader uploads and expires. A follower lets its own retention delete the records that it has
// found in the archive. The start offset is not stored locally: it is the greater of the store's
// start marker and the one in the cluster's metadata.
class TieredReplica final : public TieredPartition {
 public:
  using TieredPartition::TieredPartition;

  Result<void> truncate_prefix(std::int64_t offset) override;

 private:
  Result<void> load_start(const Log& log, const ArchiveLink& link) override;
  Result<void> follow(Partition& partition, const PartitionView& view) override;
  Result<void> examine_before_reset(Partition& partition, const Log& log, Offset end);
  bool is_due(Offset wanted);
  bool awaits_fork(const Matched& matched);
  Result<bool> adopt_history(const Partition& partition, const PartitionView& view,
                             const Matched& matched);

  // For follow(). A follower lists less and less often while that brings no progress.
  bool link_checked_ = false;
  std::optional<std::pair<std::uint64_t, Offset>> first_seen_;  // a history and its end
  std::optional<std::uint64_t> adopted_history_;
  Offset awaited_end_{};
  std::uint32_t pause_turns_ = 0;
  std::uint32_t turns_to_skip_ = 0;
  std::uint32_t refusals_ = 0;  // listings in a row whose next object was not this log's
  Result<void> outcome_;        // of the last listing, which lasts through a pause
};

}  // namespace varve::inline v0::stream
