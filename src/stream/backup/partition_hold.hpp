// PartitionHold: keeps a partition's records in place until a backup has copied them.
#pragma once

#include <memory>
#include <optional>

#include "stream/backup/backup_messages.hpp"
#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// Stops compaction and DeleteRecords on this replica for as long as it lives. Destroy it on a worker.
class PartitionHold {
 public:
  explicit PartitionHold(const std::shared_ptr<Partition>& partition);
  PartitionHold(const PartitionHold&) = delete;
  PartitionHold& operator=(const PartitionHold&) = delete;
  ~PartitionHold();

  // Stops retention too, and fills in the offsets and the epoch of `held`. Call it once, with a
  // view from a Partition::with_view() that began after this object was created.
  Result<void> pin(const PartitionView& view, BackupPartition& held);

  // Whether the replica has led ever since pin().
  bool is_unbroken() const;

  // Partition::deleting_below() at the time of pin(). A replica deletes those records some seconds
  // later, and no pin stops that.
  std::int64_t deleting_below() const { return deleting_below_; }

 private:
  const std::weak_ptr<Partition> partition_;
  std::int64_t deleting_below_ = 0;
  std::int32_t leader_epoch_ = -1;
  std::optional<Pin> pin_;
};

// Makes `to` a closed, unreplicated log with the offsets of `wanted`. Those below `deleting_below`
// may be missing. Blocks. Errors: backup_state_lost if others are, or those of Log::snapshot().
VARVE_EXPORT Result<void> write_partition(const Context& context, const PartitionView& view,
                                          const BackupPartition& wanted,
                                          std::int64_t deleting_below,
                                          const std::shared_ptr<StorageBackend>& to);

// The same for an archived segment of the partition, up to the end of `wanted`.
Result<void> write_archived(const Context& context, const PartitionView& view,
                            const BackupPartition& wanted, const Log& segment,
                            const std::shared_ptr<StorageBackend>& to);

// For editing a copy of a partition's log.
Options backup_log_options();

// After a restore, the archive may lack any of the copy's records. So no pin lets retention delete
// them before the archive has been compared again. A link to the archive that ends below the start
// says nothing about the log, and is left out.
VARVE_EXPORT Result<void> pin_at_start(Log& log, const std::vector<NamedPin>& pins);

}  // namespace varve::inline v0::stream
