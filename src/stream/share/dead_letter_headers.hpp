// The text headers that say where a dead letter comes from. They have Kafka's names.
#pragma once

#include <string_view>

namespace varve::inline v0::stream::dead_letter_header {

inline constexpr std::string_view prefix = "__dlq.errors.";
inline constexpr std::string_view topic = "__dlq.errors.topic";
inline constexpr std::string_view partition = "__dlq.errors.partition";
inline constexpr std::string_view offset = "__dlq.errors.offset";
inline constexpr std::string_view group = "__dlq.errors.group";
inline constexpr std::string_view deliveries = "__dlq.errors.delivery.count";
inline constexpr std::string_view message = "__dlq.errors.message";

}  // namespace varve::inline v0::stream::dead_letter_header
