// Work on the files of a replica that is closed. All of it blocks.
#pragma once

#include "cluster/metadata/records.hpp"
#include "cluster/node/base/node_core.hpp"
#include "cluster/node/repair/collector.hpp"
#include "stream/partition/tiering.hpp"
#include "varve/raft/node.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::cluster {

Result<Log> open_folder_for_reading(stream::Context& broker, const std::string& folder);
inline Result<Log> open_for_reading(stream::Context& broker, const LocalReplica& replica) {
  return open_folder_for_reading(broker, folder_of(replica));
}
bool may_have_segments(stream::Context& broker, const std::string& folder);
std::int64_t folder_bytes(stream::Volume& volume, const std::string& folder);  // 0 after an error

// Makes the new folder `copy` hold the records of a replica, which may be open. It shares the files
// of sealed segments if it can.
Result<void> link_replica(stream::Volume& volume, const std::string& folder,
                          const std::string& copy);

// These two need a volume whose folders are directories.
Result<raft::LastEntry> last_entry_of(stream::Context& broker, const LocalReplica& replica);
// Makes it the only member of its generation; with `empty`, of a new log. May be repeated. `tiering`
// is null unless the topic is tiered. If the archive then goes further than the replica, a new log
// continues the archive instead.
Result<void> make_sole_survivor(NodeCore& core, Collector& collector, const LocalReplica& replica,
                                bool empty, stream::Tiering* tiering);

// Empty unless the closed replica is the only voter that its log lists. Damage also gives an empty
// result, because opening the replica reports it.
Result<std::optional<raft::LastEntry>> last_entry_if_only_voter(stream::Context& broker,
                                                                const LocalReplica& replica);

// Copies a partition's plain log into a new replica; see raft::import_log.
Result<void> import_replica(const std::filesystem::path& source,
                            const std::filesystem::path& folder);

}  // namespace varve::inline v0::cluster
