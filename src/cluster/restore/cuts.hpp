// Finds where copies of logs from different moments must end. See docs/internals/restore.md.
#pragma once

#include "cluster/protocol/restore_messages.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::cluster {

// Both block, and read uncommitted entries too. They fail only if the log cannot be read.

// `logs` has the chosen copy of every log, including the coordinator's. Sets the end of that one to
// the last state whose marks all partitions reach, and gives the partitions their marks there.
VARVE_EXPORT Result<void> cut_coordinator(const Log& coordinator, LogCuts& logs);

// Lowers `cut.end` to the first batch that contradicts that state.
VARVE_EXPORT Result<void> cut_partition(const Log& partition, LogCut& cut);

}  // namespace varve::inline v0::cluster
