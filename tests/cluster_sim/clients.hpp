// The producers and consumers that run on each node. They report to the ledger.
#pragma once

#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

std::vector<Node::Task> clients_of(World& world, int node);
Result<void> read_in_session(World& world, stream::Broker& broker, int node);
// For these clients. The whole cluster then acts about once in `interval`.
void pace(const World& world, Time interval);

// Appends one record with a new producer.
Result<void> write_once(World& world, stream::Broker& broker, PartitionId to);

// Fetches once, and returns the offset to continue at.
Result<std::int64_t> read_once(World& world, stream::Broker& broker, PartitionId in,
                               std::int64_t from);

Result<void> check_group_offset(World& world, stream::Broker& broker, PartitionId of);

}  // namespace varve::cluster_sim
