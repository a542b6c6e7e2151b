// What makes a topic or a change of it valid, on a single node and in a cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>

#include "stream/api/topics.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

// For resolve_settings(), where the quorums do not matter.
inline constexpr std::uint32_t any_replicas = std::numeric_limits<std::int32_t>::max();

VARVE_EXPORT Status unknown_topic(std::string_view name);
VARVE_EXPORT Status unknown_partition(const TopicPartition& id);
VARVE_EXPORT Status topic_exists(std::string_view name);

// Errc::invalid_topic for the name of one of Kafka's internal topics. Such a topic cannot be created
// or written, but one that is stored already can be read and deleted.
VARVE_EXPORT Status check_not_internal(std::string_view name);

// Whether a topic with `existing` partitions may grow to `total`, if all topics together have `all`.
VARVE_EXPORT Status check_partition_count(std::int32_t total, std::size_t existing, std::size_t all,
                                          const BrokerOptions& broker);

// Validates `config` as the successor of `old`, which is empty for a new topic, and adds to it what
// must not follow the broker's defaults. Errors: Errc::invalid_config.
VARVE_EXPORT Result<TopicSettings> accept_config(TopicConfig& config, const TopicConfig& old,
                                                 const BrokerOptions& broker,
                                                 std::uint32_t replicas = 1);

// Whether `config` is valid, and `replicas` are enough for its write quorum. `old` is null for a new
// topic. A quorum that was too high already may stay or fall. Errors: Errc::invalid_config.
VARVE_EXPORT Status check_cluster_config(const TopicConfig& config, const TopicConfig* old,
                                         const BrokerOptions& broker, std::uint32_t replicas);

// How to make a topic writable whose write quorum exceeds its `replicas`.
std::string quorum_remedy(std::uint32_t replicas);

}  // namespace varve::inline v0::stream
