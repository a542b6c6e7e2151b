// The quorums and the replica lag of a topic, as a Kafka client can find them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "client.hpp"
#include "varve/stream/options.hpp"

namespace varve::cli {

Result<stream::Quorum> parse_quorum_preset(std::string_view text);

// The value of write.quorum for a preset.
std::string write_quorum_setting(stream::Quorum preset, std::int64_t replicas);

// W, from all settings of a topic; nullopt if the broker has no write quorums.
std::optional<std::int64_t> write_quorum_of(const std::map<std::string, std::string>& settings,
                                            std::int64_t replicas);

// In records, by partition and node. A node that is down or denies the request is left out.
using ReplicaLags = std::map<std::pair<std::int32_t, std::int32_t>, std::int64_t>;
ReplicaLags replica_lags(const Client& client, const rd_kafka_metadata_t& metadata);

}  // namespace varve::cli
