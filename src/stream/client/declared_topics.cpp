#include "stream/client/declared_topics.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/text.hpp"
#include "stream/api/service.hpp"
#include "stream/base/finding_board.hpp"
#include "stream/base/log_event.hpp"
#include "stream/node/local_node.hpp"
#include "stream/topic/deletion_warnings.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/detail/base/try.hpp"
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

bool lowers_quorum(const TopicMetadata& topic, const TopicConfig& config,
                   const BrokerOptions& options) {
  for (const char* name : quorum_settings) {
    const std::int64_t own = number_setting(name, topic.config, options);
    if (own > 1 && number_setting(name, config, options) < own) return true;
  }
  const auto before = resolve_settings(topic.config, options, topic.partitions.at(0).factor);
  const auto after = resolve_settings(config, options, topic.partitions.at(0).factor);
  return !before || !after || after->write_quorum < before->write_quorum;
}

TopicConfig changed_config(const TopicConfig& config, TopicConfig changes) {
  changes.insert(config.begin(), config.end());
  return changes;
}

// Whether the settings `to` are valid, delete no more than `from`, and cache no more writes.
bool keeps_as_much(const Catalog& catalog, const TopicConfig& from, const TopicConfig& to) {
  const TopicConfig overrides = catalog.topic_overrides();
  // With one replica, no standby keeps write.caching from taking effect.
  const auto before = resolve_settings(from, catalog.options(), 1, overrides);
  const auto after = resolve_settings(to, catalog.options(), 1, overrides);
  return before && after && deletion_warnings(*before, *after).empty() &&
         (before->write_caching || !after->write_caching);
}

bool is_harmless(const Catalog& catalog, const TopicMetadata& topic, const TopicConfig& changes) {
  const TopicConfig config = changed_config(topic.config, changes);
  return keeps_as_much(catalog, topic.config, config) &&
         !lowers_quorum(topic, config, catalog.options());
}

bool decides_deletion(std::string_view setting) {
  return setting.starts_with("retention.") || setting.starts_with("delete.") ||
         setting.ends_with(".compaction.lag.ms") || setting == "cleanup.policy";
}

// Only an error that a retry can end is returned. After others, the difference is a finding.
Result<void> apply_if_harmless(Catalog& catalog, const std::string& name, TopicConfig changes) {
  const TopicPtr topic = catalog.topic(name);
  if (!topic) return {};
  std::erase_if(changes, [&](const auto& one) {
    const auto own = topic->config.find(one.first);
    return own != topic->config.end() && own->second == one.second;
  });
  if (changes.empty() || !is_harmless(catalog, *topic, changes)) return {};
  AlterConfigRequest request{name};
  for (const auto& [setting, value] : changes)
    request.changes.push_back({setting, ConfigOp::set, value});
  const auto status =
      wait_for<Status>([&](auto done) { catalog.alter_config(request, std::move(done)); });
  if (!status.ok())
    return catalog.cluster() && is_retriable(status.code) ? status.result() : Result<void>();
  for (const auto& [setting, value] : changes) {
    log_to(catalog.options(), LogLevel::info, "declared_topic_changed",
           {{"topic", name}, {"setting", setting}, {"value", value}});
  }
  return {};
}

// Some settings are valid or harmless only together, and one that is not must not stop the others.
Result<void> apply_declared_settings(Catalog& catalog, const DeclaredTopics& topics) {
  for (const auto& [name, wanted] : topics) {
    VARVE_TRY(apply_if_harmless(catalog, name, declared_config(wanted)));
    for (const auto& setting : wanted.settings)
      VARVE_TRY(apply_if_harmless(catalog, name, {setting}));
  }
  return {};
}

struct DeclaredDifference {
  std::string setting{};
  std::string declared{};
  std::string actual{};
};

// Without the partitions, whose declared number is a minimum.
std::vector<DeclaredDifference> declared_differences(const Catalog& catalog,
                                                     const TopicMetadata& topic,
                                                     const DeclaredTopic& wanted) {
  std::vector<DeclaredDifference> all;
  if (const std::int64_t factor = topic.partitions.at(0).factor;
      wanted.replicas > 0 && wanted.replicas != factor)
    all.push_back({"replicas", std::to_string(wanted.replicas), std::to_string(factor)});
  if (wanted.settings.empty()) return all;
  for (const ConfigEntry& entry : catalog.describe_config(topic)) {
    const auto declared = wanted.settings.find(entry.name);
    if (declared != wanted.settings.end() && common::trimmed(declared->second) != entry.value)
      all.push_back({entry.name, declared->second, entry.value});
  }
  return all;
}

void log_declared_differences(const Catalog& catalog, const TopicMetadata& topic,
                              const DeclaredTopic& wanted) {
  std::vector<DeclaredDifference> all = declared_differences(catalog, topic, wanted);
  if (wanted.partitions > 0 && wanted.partitions != std::ssize(topic.partitions)) {
    all.insert(all.begin(), {"partitions", std::to_string(wanted.partitions),
                             std::to_string(topic.partitions.size())});
  }
  for (const auto& [setting, declared, actual] : all) {
    log_to(
        catalog.options(), LogLevel::warn, "declared_topic_differs",
        {{"topic", topic.name}, {"setting", setting}, {"declared", declared}, {"actual", actual}});
  }
}

void add_declaration_findings(const Catalog& catalog, const DeclaredTopics& topics, Findings& all) {
  static constexpr Check differs{"declaration-differs", Severity::warning};
  if (catalog.is_declaring()) return;
  for (const auto& [name, wanted] : topics) {
    const TopicPtr topic = catalog.topic(name);
    if (!topic) continue;
    const auto found = declared_differences(catalog, *topic, wanted);
    if (found.empty()) continue;
    const auto& [setting, declared, actual] = found.front();
    all.emplace_back(
        differs,
        fmt::format("topic '{0}' has {1}={2:.100}, but is declared with {1}={3:.100}", name,
                    setting, actual, declared),
        fmt::format("change the topic with 'varve {}', or change topics.declared and restart",
                    setting == "replicas" ? "partition replicate" : "topic alter"),
        FindingScope{name});
  }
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

Result<Broker> open_with_declared_settings(const std::filesystem::path& directory,
                                           const BrokerOptions& options,
                                           const DeclaredTopics& topics) {
  const auto apply = [&](Catalog& catalog) { return apply_declared_settings(catalog, topics); };
  VARVE_TRY_ASSIGN(auto volume, open_file_volume(directory));
  VARVE_TRY_ASSIGN(auto service, open_local_node(std::move(volume), options, apply));
  return Broker(std::move(service));
}

// Together and then singly, as apply_declared_settings() will.
TopicConfig with_declared_retention(const Catalog& catalog, TopicConfig config,
                                    const DeclaredTopic& wanted) {
  TopicConfig declared = declared_config(wanted);
  std::erase_if(declared, [](const auto& one) { return !decides_deletion(one.first); });
  const auto adopt = [&](const TopicConfig& changes) {
    TopicConfig next = changed_config(config, changes);
    if (next != config && keeps_as_much(catalog, config, next)) config = std::move(next);
  };
  adopt(declared);
  for (const auto& setting : declared) adopt(TopicConfig{setting});
  return config;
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
  VARVE_TRY(apply_declared_settings(catalog, topics));
  for (const auto& [name, wanted] : topics)
    if (const TopicPtr topic = catalog.topic(name))
      log_declared_differences(catalog, *topic, wanted);
  catalog.set_declaring(false);
  return {};
}

std::shared_ptr<void> watch_declared_topics(Broker& broker, const DeclaredTopics& topics) {
  DirectService& node = broker.service()->direct();
  return std::make_shared<FindingSource>(*node.finding_board(),
                                         [&catalog = node.catalog(), &topics](Findings& all) {
                                           add_declaration_findings(catalog, topics, all);
                                         });
}

}  // namespace varve::inline v0::stream
