// __consumer_offsets: one read-only partition that the coordinator leads. No listing includes it.
#pragma once

#include <string_view>

#include "kafka/call.hpp"

namespace varve::inline v0::kafka {

inline constexpr std::string_view offsets_topic_name = "__consumer_offsets";
// No random ID equals it, because those have version 4.
inline constexpr stream::Uuid offsets_topic_id{'c', 'o', 'n', 's', 'u', 'm', 'e', 'r',
                                               '_', 'o', 'f', 'f', 's', 'e', 't', 's'};

// False while a stored topic has the name.
bool is_offsets_topic(const Call& call, std::string_view name);

// As Catalog::topic(), but they also find this topic.
stream::TopicPtr find_readable_topic(const Call& call, std::string_view name);
stream::TopicPtr find_readable_topic(const Call& call, const stream::Uuid& id);

// A coordinator's error as that of a partition's leader.
wire::Code offsets_topic_error(wire::Code code);

}  // namespace varve::inline v0::kafka
