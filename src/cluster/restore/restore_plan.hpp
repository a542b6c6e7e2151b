// The decisions of a declared restore, as functions without I/O.
#pragma once

#include <map>

#include "cluster/metadata/metadata.hpp"
#include "cluster/protocol/restore_messages.hpp"

namespace varve::inline v0::cluster {

// The most complete copy of each group but the metadata, uncut. `nodes` has every node. A group that
// is newer than the snapshots of its nodes gets an empty copy. One that is lost is left out.
VARVE_EXPORT LogCuts choose_copies(const Metadata& metadata,
                                   const std::map<NodeId, StartState>& nodes);

// The deletions that the nodes of all those copies know of. A later one may have followed a commit
// that is undone. A group that is left out starts at zero.
using StartOffsets = std::map<GroupId, std::int64_t>;
StartOffsets common_starts(const LogCuts& logs, const std::map<NodeId, StartState>& nodes);

// Shows that a restore has begun that generation of the metadata. Its key sorts after the groups'.
KeyValue restored_entry(std::uint32_t generation);

// Makes each of those copies the survivor of a new generation. It ends with restored_entry().
VARVE_EXPORT Changes plan_restore(const Metadata& metadata, const LogCuts& logs,
                                  const StartOffsets& starts, std::uint32_t generation);

}  // namespace varve::inline v0::cluster
