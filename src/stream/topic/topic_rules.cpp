#include "stream/topic/topic_rules.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Status check_topic_name(std::string_view name) {
  constexpr std::size_t size_max = 249;
  const bool legal = std::all_of(name.begin(), name.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  });
  if (!legal || name.empty() || name.size() > size_max) {
    return {Errc::invalid_topic,
            "a topic name must have 1 to 249 ASCII letters, digits, '.', '_' and '-'"};
  }
  if (name == "." || name == "..") return {Errc::invalid_topic, "'.' and '..' are not topic names"};
  return {};
}

Status unknown_topic(std::string_view name) {
  if (!check_topic_name(name).ok()) return {Errc::unknown_topic_or_partition, "no such topic"};
  return {Errc::unknown_topic_or_partition, fmt::format("topic '{}' does not exist", name)};
}

Status unknown_partition(const TopicPartition& id) {
  if (!check_topic_name(id.topic).ok()) return unknown_topic(id.topic);
  return {Errc::unknown_topic_or_partition,
          fmt::format("partition {} of topic '{}' does not exist", id.partition, id.topic)};
}

Status topic_exists(std::string_view name) {
  return {Errc::topic_already_exists, fmt::format("topic '{}' already exists", name)};
}

Status check_not_internal(std::string_view name) {
  constexpr std::string_view internal[] = {"__cluster_metadata", "__consumer_offsets",
                                           "__share_group_state", "__transaction_state"};
  if (std::ranges::count(internal, name) == 0) return {};
  return {Errc::invalid_topic,
          fmt::format("Kafka reserves the name '{}' for an internal topic; use another", name)};
}

Status check_partition_count(std::int32_t total, std::size_t existing, std::size_t all,
                             const BrokerOptions& broker) {
  if (total <= 0 || static_cast<std::size_t>(total) <= existing) {
    return {Errc::invalid_partitions,
            fmt::format("the number of partitions must be above {}, not {}", existing, total)};
  }
  if (all - existing + static_cast<std::size_t>(total) > broker.partitions_max) {
    return {Errc::policy_violation,
            fmt::format("the broker is limited to {} partitions and has {}; raise partitions_max",
                        broker.partitions_max, all)};
  }
  return {};
}

Result<TopicSettings> accept_config(TopicConfig& config, const TopicConfig& old,
                                    const BrokerOptions& broker, std::uint32_t replicas) {
  VARVE_TRY_ASSIGN(TopicSettings settings, resolve_settings(config, broker, replicas));
  if (is_tiered(old) && !settings.tiered) {
    return Error(
        Errc::invalid_config,
        "remote.storage.enable must stay true, because the topic's history is in the store");
  }
  // Stored with the topic, so that a change of the broker's defaults cannot hide its history.
  if (settings.tiered) config["remote.storage.enable"] = "true";
  return settings;
}

Status check_cluster_config(const TopicConfig& config, const TopicConfig* old,
                            const BrokerOptions& broker, std::uint32_t replicas) {
  const auto settings = resolve_settings(config, broker, replicas);
  if (!settings) return to_status(settings.error());
  for (const char* name : quorum_settings) {
    const std::int64_t wanted = number_setting(name, config, broker);
    if (wanted <= replicas || (old != nullptr && wanted <= number_setting(name, *old, broker)))
      continue;
    if (replicas == 1) {
      return {
          Errc::invalid_config,
          fmt::format("{} is {}; it must be 1, because the topic has one replica", name, wanted)};
    }
    return {Errc::invalid_config,
            fmt::format("{} is {}; it must be from 1 to {}, the topic's number of replicas", name,
                        wanted, replicas)};
  }
  return {};
}

std::string quorum_remedy(std::uint32_t replicas) {
  return fmt::format(
      "lower the topic's write.quorum and min.insync.replicas to {}, or give it more replicas in a "
      "cluster",
      replicas);
}

}  // namespace varve::inline v0::stream
