#include "stream/admin/cluster_health.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {
namespace {

void add_to_health(ClusterHealth& health, UnsettledPartition one) {
  const PartitionMetadata& placement = one.placement;
  for (const std::int32_t node : placement.replicas) {
    NodeLoad& load = health.nodes[node];
    ++load.replicas;
    if (node == placement.leader) ++load.leaders;
    if (std::ranges::count(placement.in_sync, node) == 0) ++load.out_of_sync;
  }
  if (one.move) {
    ++health.moving;
    for (const std::int32_t node : one.move->adding) ++health.nodes[node].adding;
    for (const std::int32_t node : one.move->removing) ++health.nodes[node].removing;
  }
  ++health.partitions;
  if (placement.under_replicated) ++health.under_replicated;
  if (placement.leader < 0) ++health.leaderless;
  if (is_impaired(placement) || one.move) health.unsettled.push_back(std::move(one));
}

}  // namespace

ClusterHealth summarize_cluster(const Service& service) {
  std::map<TopicPartition, Reassignment> moves;
  for (const Reassignment& move : service.catalog().reassignments())
    moves.emplace(move.partition, move);
  ClusterHealth health;
  for (const TopicPtr& topic : service.catalog().topics()) {
    std::int32_t index = 0;
    for (const PartitionMetadata& placement : topic->partitions) {
      UnsettledPartition one{{topic->name, index++}, placement};
      if (const auto move = moves.find(one.id); move != moves.end()) one.move = move->second;
      add_to_health(health, std::move(one));
    }
  }
  return health;
}

}  // namespace varve::inline v0::stream
