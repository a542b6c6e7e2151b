// TieredReplica: the archive of a partition that has several replicas.
#pragma once

#include <atomic>
#include <cstdint>

#include "stream/partition/partition_reader.hpp"
#include "stream/tiering/tiered_partition.hpp"

namespace varve::inline v0::stream {

// The leader uploads and expires. A follower lists the archive, and lets its own retention delete
// what the listing covers. The start offset is not stored locally: it is the greater of the store's
// start marker and the cluster's DeleteRecords offset.
class TieredReplica final : public TieredPartition {
 public:
  using TieredPartition::TieredPartition;

  Result<void> truncate_prefix(std::int64_t offset) override;
  void begin_leading() override;

 private:
  Result<void> load_start(const PartitionLog& log) override;
  void on_listed(const tier::Archive& archive) override;
  Result<void> take_turn(bool& more) override;
  Result<void> follow(const PartitionView& view);

  std::atomic<bool> push_due_{true};

  // For take_turn(). A follower lists less and less often while that brings no progress.
  Offset awaited_end_{};
  std::uint32_t pause_turns_ = 0;
  std::uint32_t turns_to_skip_ = 0;
};

}  // namespace varve::inline v0::stream
