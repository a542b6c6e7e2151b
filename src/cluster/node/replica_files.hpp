// Work on the files of a replica that is closed. All of it blocks.
#pragma once

#include "cluster/metadata/records.hpp"
#include "cluster/node/node_core.hpp"
#include "stream/partition/tiering.hpp"
#include "varve/raft/node.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::cluster {

Result<Log> open_for_reading(stream::Context& broker, const LocalReplica& replica);
bool may_have_segments(stream::Context& broker, const LocalReplica& replica);
Result<void> erase_replica(stream::Context& broker, const LocalReplica& replica);

// These two need a volume whose folders are directories.
Result<raft::LastEntry> last_entry_of(stream::Context& broker, const LocalReplica& replica);
// Makes it the only member of its generation; with `empty`, of a new log. May be repeated. `tiering`
// is null unless the topic is tiered. If the archive then goes further than the replica, a new log
// continues the archive instead.
Result<void> make_sole_survivor(NodeCore& core, const LocalReplica& replica, bool empty,
                                stream::Tiering* tiering);

// Empty unless the closed replica is the only voter that its log lists. Damage also gives an empty
// result, because opening the replica reports it.
Result<std::optional<raft::LastEntry>> last_entry_if_only_voter(stream::Context& broker,
                                                                const LocalReplica& replica);

// Copies a partition's plain log into a new replica; see raft::import_log.
Result<void> import_replica(const std::filesystem::path& source,
                            const std::filesystem::path& folder);

}  // namespace varve::inline v0::cluster
