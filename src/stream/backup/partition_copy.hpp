// Writes a partition's records as closed logs, for a backup.
#pragma once

#include <memory>
#include <optional>

#include "stream/backup/backup_messages.hpp"
#include "stream/backup/prepared_log.hpp"
#include "stream/partition/partition.hpp"

namespace varve::inline v0::stream {

// As tier::default_pin_name, which a build without that module lacks.
inline constexpr std::string_view archive_pin = "varve.archive";

// What write_partition() is going to link and to copy.
struct CopyPlan {
  LinkedSegments linked{};
  std::uint64_t copied_bytes = 0;
};

// Tries a hard link from the partition's `folder` to `to`, and removes it again. Blocks.
Result<CopyPlan> plan_copy(Volume& volume, const std::string& folder, const PartitionView& view,
                           StorageBackend& to);

// Makes `to` a closed, unreplicated log with the offsets of `wanted`. Those below `deleting_below`
// may be missing. Blocks. Errors: backup_state_lost if others are, or those of Log::snapshot().
VARVE_EXPORT Result<void> write_partition(const Context& context, const PartitionView& view,
                                          const BackupPartition& wanted,
                                          std::int64_t deleting_below,
                                          const std::shared_ptr<StorageBackend>& to);

// The same for an archived segment of the partition, up to the end of `wanted`. Without a
// BackupPartition::hold, it is copied whole.
Result<void> write_archived(const Context& context, const PartitionView& view,
                            const BackupPartition& wanted, const Log& segment,
                            const std::shared_ptr<StorageBackend>& to);

// For a snapshot that is one step of a backup. The download verifies the result, and a restored
// broker chooses its own leader epochs.
SnapshotOptions part_options(bool share, std::optional<OffsetRange> offsets = {});

// For editing a copy of a partition's log.
Options backup_log_options();

// After a restore, the archive may lack any of the copy's records. So no pin lets retention delete
// them before the archive has been compared again. A link to the archive that ends below the start
// says nothing about the log, and is left out.
VARVE_EXPORT Result<void> pin_at_start(Log& log, const std::vector<NamedPin>& pins);

}  // namespace varve::inline v0::stream
