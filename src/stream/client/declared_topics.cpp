#include "options/declared_topics.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "stream/admin/topic_replication.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {
namespace {

TopicConfig declared_config(const DeclaredTopic& topic) {
  return {topic.settings.begin(), topic.settings.end()};
}

CreateTopicRequest declared_request(const std::string& name, const DeclaredTopic& topic) {
  return {name, topic.partitions, declared_config(topic), false, topic.replicas};
}

Status add_what_is_declared(Catalog& catalog, const std::string& name,
                            const DeclaredTopic& wanted) {
  const TopicPtr existing = catalog.topic(name);
  if (!existing) {
    const CreateTopicRequest request = declared_request(name, wanted);
    return wait_for<TopicResult>([&](auto done) { catalog.create_topic(request, std::move(done)); })
        .status;
  }
  if (wanted.partitions <= std::ssize(existing->partitions)) return {};
  return wait_for<Status>(
      [&](auto done) { catalog.add_partitions(name, wanted.partitions, false, std::move(done)); });
}

bool was_declared_elsewhere(const Status& status) {
  return status.code == Errc::topic_already_exists || status.code == Errc::invalid_partitions;
}

// Settings are not applied to an existing topic, because a retention or a policy can delete records.
void log_declared_differences(const Service& service, const TopicMetadata& topic,
                              const DeclaredTopic& wanted) {
  const auto& logger = service.options().logger;
  if (!logger || logger->level() > LogLevel::warn) return;
  const auto compare = [&](std::string_view setting, const auto& declared, const auto& actual) {
    const std::string texts[] = {fmt::to_string(declared), fmt::to_string(actual)};
    const LogField fields[] = {
        {"topic", topic.name}, {"setting", setting}, {"declared", texts[0]}, {"actual", texts[1]}};
    if (texts[0] != texts[1]) logger->log({LogLevel::warn, "declared_topic_differs", fields});
  };
  if (wanted.partitions > 0) compare("partitions", wanted.partitions, topic.partitions.size());
  if (wanted.replicas > 0)
    compare("replicas", wanted.replicas, describe_replication(service, topic).replicas);
  for (const ConfigEntry& entry : service.catalog().describe_config(topic))
    if (const auto declared = wanted.settings.find(entry.name); declared != wanted.settings.end())
      compare(entry.name, declared->second, entry.value);
}

}  // namespace

Result<void> check_declared_topics(const DeclaredTopics& topics, const BrokerOptions& options,
                                   bool in_cluster) {
  for (const auto& [name, topic] : topics) {
    const std::uint32_t replicas =
        topic.replicas > 0 ? static_cast<std::uint32_t>(topic.replicas) : any_replicas;
    const Status status =
        first_failure({check_topic_name(name), check_not_internal(name),
                       check_partition_count(std::max(topic.partitions, 1), 0, 0, options),
                       check_cluster_config(declared_config(topic), nullptr, options,
                                            in_cluster ? replicas : 1)});
    if (!status.ok())
      return Error(varve::Errc::invalid_argument,
                   fmt::format("topic '{}': {}", name, status.message));
  }
  return {};
}

void expect_declared_topics(Broker& broker, const DeclaredTopics& topics) {
  std::vector<CreateTopicRequest> requests;
  requests.reserve(topics.size());
  for (const auto& [name, topic] : topics) requests.push_back(declared_request(name, topic));
  Catalog& catalog = broker.service()->catalog();
  catalog.declare(std::move(requests));
  catalog.set_declaring(true);
}

Result<void> create_declared_topics(Broker& broker, const DeclaredTopics& topics) {
  Catalog& catalog = broker.service()->catalog();
  for (const auto& [name, wanted] : topics) {
    Status status = add_what_is_declared(catalog, name, wanted);
    if (was_declared_elsewhere(status)) status = add_what_is_declared(catalog, name, wanted);
    if (status.ok()) continue;
    // This node has yet to learn of another node's change, or further nodes have yet to join.
    if (was_declared_elsewhere(status) ||
        (status.code == Errc::invalid_replication_factor && catalog.cluster()) ||
        status.code == Errc::unknown_topic_or_partition)
      status.code = Errc::leader_not_available;
    return Error(status.code,
                 fmt::format("cannot create the declared topic '{}': {}", name, status.message));
  }
  for (const auto& [name, wanted] : topics)
    if (const TopicPtr topic = catalog.topic(name))
      log_declared_differences(*broker.service(), *topic, wanted);
  catalog.set_declaring(false);
  return {};
}

}  // namespace varve::inline v0::stream
