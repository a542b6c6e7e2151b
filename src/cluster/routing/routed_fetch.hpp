// Reads from partitions with several leaders.
#pragma once

#include <vector>

#include "cluster/routing/router.hpp"

namespace varve::inline v0::cluster::routing {

// As Service::fetch. A partition whose leader changes is retried while the fetch waits, and then
// fails with Errc::leader_not_available. If that is so for all partitions, the fetch goes on beyond
// its `wait`, for up to Router::retry_time().
stream::Cancel start_routed_fetch(Router& router, stream::FetchRequest request,
                                  Done<stream::FetchResult> done);

// Serves DescribePartitions. It waits a few seconds for a partition without a leader.
void describe_routed(Router& router, std::vector<TopicPartition> partitions, bool with_producers,
                     Done<std::vector<stream::PartitionDescription>> done);

}  // namespace varve::inline v0::cluster::routing
