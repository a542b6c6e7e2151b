// Findings about a node's disk, its store and its partitions.
#pragma once

#include <span>
#include <string>

#include "stream/api/health.hpp"
#include "stream/api/partitions.hpp"

namespace varve::inline v0::stream {

class BrokerNode;

// Reads memory only.
VARVE_EXPORT void add_node_findings(BrokerNode& node, Findings& all);

// `health` is not Health::up. The check has its name.
VARVE_EXPORT Finding health_finding(Health health, std::string cause);

// One finding for the failed and one for the damaged among the partitions of one topic. `failed` is
// the check of the first.
void add_partition_findings(std::span<const PartitionDescription> partitions, const Check& failed,
                            Findings& all);

}  // namespace varve::inline v0::stream
