// The image of a replica's log: its checkpoint and stored frames, up to a committed entry.
#pragma once

#include <memory>

#include "replica/replica_reader.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// See ReplicaLog::image.
Result<std::unique_ptr<ReplicaImage>> make_replica_image(const std::shared_ptr<LogCore>& core,
                                                         const ReplicaReader& reader,
                                                         const ReplicaPoint& end);

}  // namespace varve::inline v0::detail
