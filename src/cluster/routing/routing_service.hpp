// The Service that works at any node of a cluster.
#pragma once

#include <memory>

#include "cluster/routing/peers.hpp"
#include "stream/api/service.hpp"

namespace varve::inline v0::cluster {

// Sends requests for partitions to their leaders, and those for groups and transactions to the
// coordinator, and retries them across a fail-over. All other members, also close(), are those of
// `direct`, which keeps `peers` alive.
VARVE_EXPORT std::shared_ptr<stream::Service> make_routing_service(
    std::shared_ptr<stream::Service> direct, Peers& peers);

}  // namespace varve::inline v0::cluster
