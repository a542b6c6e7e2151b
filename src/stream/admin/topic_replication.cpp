#include "stream/admin/topic_replication.hpp"

#include <algorithm>
#include <limits>
#include <map>
#include <string>

#include "stream/topic/quorum_preset.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::int32_t to_count(std::uint32_t value) {
  constexpr std::uint32_t count_max = std::numeric_limits<std::int32_t>::max();
  return static_cast<std::int32_t>(std::min(value, count_max));
}

}  // namespace

Result<TopicConfig> config_for(const TopicOptions& options, std::uint32_t replicas) {
  TopicConfig config = to_config(options);
  if (options.write_quorum != 0 && options.quorum != Quorum::balanced)
    return Error(Errc::invalid_config, "give either a write quorum or a quorum preset, not both");
  const std::uint32_t quorum =
      preset_write_quorum(options.quorum, replicas).value_or(options.write_quorum);
  if (quorum != 0) config.emplace("write.quorum", std::to_string(quorum));
  return config;
}

Result<CreateTopicRequest> make_create_request(const Service& service, std::string_view name,
                                               const TopicOptions& options) {
  CreateTopicRequest request{std::string(name), to_count(options.partitions)};
  std::uint32_t replicas = 1;
  if (const ClusterViewPtr cluster = service.catalog().cluster()) {
    const auto active = std::ranges::count(cluster->nodes, NodeState::active, &NodeInfo::state);
    replicas =
        options.replicas != 0
            ? options.replicas
            : static_cast<std::uint32_t>(std::clamp<std::ptrdiff_t>(active, 1, default_replicas));
    const bool needs_count = options.quorum != Quorum::balanced;
    if (needs_count && options.replicas == 0 && !cluster->ready)
      return Error(Errc::leader_not_available, "this node has not joined its cluster yet");
    if (needs_count || options.replicas != 0) request.replicas = to_count(replicas);
  } else if (options.replicas != 0) {
    replicas = options.replicas;
    request.replicas = to_count(replicas);
  }
  VARVE_TRY_ASSIGN(request.config, config_for(options, replicas));
  return request;
}

TopicReplication describe_replication(const Service& service, const TopicMetadata& topic) {
  TopicReplication all;
  // The lowest that are in force. Partitions can differ, and a default quorum does while they move.
  all.write_quorum = least_write_quorum(topic.config, service.options());
  if (!topic.partitions.empty()) {
    const auto lowest = [&](std::uint32_t PartitionMetadata::*count) {
      return *std::ranges::min_element(topic.partitions, {}, count).*count;
    };
    all.replicas = lowest(&PartitionMetadata::factor);
    all.write_quorum = std::max(all.write_quorum, lowest(&PartitionMetadata::write_quorum));
  }
  all.read_quorum = read_quorum_of(all.replicas, all.write_quorum);

  std::map<std::pair<std::int32_t, std::int32_t>, std::uint64_t> lags;
  for (const ReplicaLag& one : service.catalog().replica_lag(topic))
    if (one.records >= 0) lags[{one.partition, one.node}] = static_cast<std::uint64_t>(one.records);
  std::int32_t index = 0;
  for (const PartitionMetadata& partition : topic.partitions) {
    PartitionReplicas& placed = all.partitions.emplace_back();
    if (partition.leader >= 0) placed.leader = partition.leader;
    for (const std::int32_t node : partition.replicas) {
      ReplicaInfo replica{node, std::ranges::count(partition.in_sync, node) != 0};
      if (const auto lag = lags.find({index, node}); lag != lags.end()) replica.lag = lag->second;
      if (node == partition.leader) replica.lag = 0;
      placed.replicas.push_back(replica);
    }
    ++index;
  }
  return all;
}

}  // namespace varve::inline v0::stream
