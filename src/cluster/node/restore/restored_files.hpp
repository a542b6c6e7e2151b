// What a declared restore reads and changes in a node's closed logs. All of it blocks.
#pragma once

#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

struct DirectorySurvey {
  Metadata metadata{};  // with uncommitted entries; empty if it is damaged
  ReplicaCopy metadata_copy{};
  bool is_restoring = false;  // the restore's name is new to this directory
};

// With uncommitted entries; empty if it is unreadable, and an error if that may pass. Unlike the
// others, this changes no file.
Result<Metadata> peek_metadata(NodeCore& core);

// Damage is no error: such a copy has the index 0.
Result<DirectorySurvey> survey_directory(NodeCore& core, const Identity& identity);
Result<std::vector<ReplicaCopy>> survey_replicas(NodeCore& core);

// Serves message::FindCuts.
Result<LogCuts> find_cuts(NodeCore& core, LogCuts logs);

// Truncates the replica to `end` and makes it the only member of its group. May be repeated.
Result<void> restore_replica(stream::Context& broker, const LocalReplica& replica,
                             std::int64_t end);

}  // namespace varve::inline v0::cluster
