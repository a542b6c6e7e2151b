// Answers FindReaders from what a coordinator tells about each of its groups.
#pragma once

#include "stream/api/requests.hpp"

namespace varve::inline v0::stream {

class CoordinatorShard;

// It takes the coordinator's locks for one group at a time.
void find_slowest_readers(CoordinatorShard& shard, const FindReaders& request,
                          Done<FindReaders::Reply> done);

}  // namespace varve::inline v0::stream
