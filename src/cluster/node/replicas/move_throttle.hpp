// MoveThrottle: turns Kafka's throttle settings into limits for the replicas that moves are adding.
#pragma once

#include "cluster/metadata/metadata.hpp"
#include "raft/node/copy_limits.hpp"
#include "stream/topic/broker_settings.hpp"

namespace varve::inline v0::cluster {

class VARVE_EXPORT MoveThrottle {
 public:
  // Follows the rates in the metadata table.
  void apply(const Changes& changes) {
    for (const KeyValue& change : changes) settings_.apply(change);
  }

  raft::CopyLimits limits(const Metadata& metadata, NodeId self,
                          const stream::TopicConfig& defaults) const;

 private:
  std::uint64_t rate(NodeId node, std::string_view setting) const;  // 0: none

  stream::DynamicSettings settings_;
};

// Adds the copies of healing and balancing. A node that also has a throttle gets the lower rate.
VARVE_EXPORT void limit_automatic_moves(raft::CopyLimits& limits, const Metadata& metadata,
                                        std::uint64_t rate);

}  // namespace varve::inline v0::cluster
