// The offsets of a partition, for a reader that would otherwise ask another thread for them.
#pragma once

#include <optional>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

// The `id` and the three offsets that DescribePartitions would report, if it would wait for nothing:
// the broker is a single node, the partition is online, and all its records are visible. Otherwise
// nullopt. Reads memory only, on any thread.
VARVE_EXPORT std::optional<PartitionDescription> settled_bounds(const Service& service,
                                                                const TopicPartition& id);

}  // namespace varve::inline v0::stream
