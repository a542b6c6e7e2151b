// Replicas and quorums of a topic, as the native, HTTP and gRPC interfaces present them.
#pragma once

#include <string_view>
#include <vector>

#include "stream/api/service.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

// The request that creates a topic. Errors: Errc::invalid_config if the options contradict each
// other.
VARVE_EXPORT Result<CreateTopicRequest> make_create_request(const Service& service,
                                                            std::string_view name,
                                                            const TopicOptions& options);

// The settings of a topic with `options` and that many replicas. Errors: the same.
Result<TopicConfig> config_for(const TopicOptions& options, std::uint32_t replicas);

inline std::vector<TopicPartition> partitions_of(const TopicMetadata& topic) {
  std::vector<TopicPartition> all;
  all.reserve(topic.partitions.size());
  for (std::int32_t index = 0; index < std::ssize(topic.partitions); ++index)
    all.push_back({topic.name, index});
  return all;
}

// The topic as it is now, or `topic` if it has been deleted. Leaders change while a request waits.
inline TopicPtr latest_metadata(const Service& service, const TopicPtr& topic) {
  const TopicPtr now = service.catalog().topic(topic->id);
  return now ? now : topic;
}

// Reads this node's metadata.
VARVE_EXPORT TopicReplication describe_replication(const Service& service,
                                                   const TopicMetadata& topic);

}  // namespace varve::inline v0::stream
