// A summary of where replicas are and how they fare, for metrics and administration.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

struct NodeLoad {
  std::uint64_t replicas = 0;
  std::uint64_t leaders = 0;
  std::uint64_t out_of_sync = 0;
  std::uint64_t adding = 0;  // replicas that are moving to the node
  std::uint64_t removing = 0;
};

inline bool is_impaired(const PartitionMetadata& partition) {
  return partition.leader < 0 || partition.lacks_quorum || partition.under_replicated;
}

// A partition that is impaired or moving.
struct UnsettledPartition {
  TopicPartition id{};
  PartitionMetadata placement{};
  std::optional<Reassignment> move{};
};

struct ClusterHealth {
  std::uint64_t partitions = 0;
  std::uint64_t under_replicated = 0;
  std::uint64_t leaderless = 0;
  std::uint64_t moving = 0;
  std::map<std::int32_t, NodeLoad> nodes{};     // those with replicas
  std::vector<UnsettledPartition> unsettled{};  // ordered by partition
};

// Reads this node's metadata.
VARVE_EXPORT ClusterHealth summarize_cluster(const Service& service);

}  // namespace varve::inline v0::stream
