// Topics and values as the metadata table holds them. The tier store has the same form of a topic.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/topics.hpp"

namespace varve::inline v0::stream {

inline constexpr std::string_view topic_prefix = "topic/";
inline constexpr std::string_view deleted_prefix = "deleted/";  // until the topic's files are gone
inline constexpr std::string_view value_prefix = "value/";
// Only in the backup of a cluster: the protocol level that it used.
inline constexpr std::string_view saved_level_key = "protocol_level";

VARVE_EXPORT std::string topic_key(const TopicMetadata& topic);
VARVE_EXPORT std::string encode_topic(const TopicMetadata& topic);
VARVE_EXPORT std::optional<TopicMetadata> decode_topic(std::string_view value);

std::string value_key(std::string_view space, std::string_view key);
// Validates a write of values, and replaces their keys by those of the metadata table.
VARVE_EXPORT Status prepare_values(std::string_view space, std::vector<KeyValue>& changes);

}  // namespace varve::inline v0::stream
