// Requests that read and change settings.
#include <algorithm>

#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/one_copy.hpp"
#include "kafka/handlers/support.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/topic/broker_settings.hpp"

namespace varve::inline v0::kafka {
namespace {

constexpr std::int8_t topic_resource = 2;
constexpr std::int8_t broker_resource = 4;
constexpr std::int8_t logger_resource = 8;
constexpr std::int8_t client_metrics_resource = 16;
constexpr std::int8_t group_resource = 32;

using DescribedConfig = wire::DescribeConfigsResponse::Config;
using AlteredResource = wire::AlterConfigsResponse::Resource;

// The empty name means the defaults of all brokers.
stream::Status check_config_resource(const Call& call, Operation operation, std::int8_t type,
                                     const std::string& name) {
  if (type == topic_resource) return {call.authorize(operation, ResourceType::topic, name)};
  if (type == group_resource) {
    if (name.empty()) return {Code::invalid_request, "groups have no default settings; name one"};
    return {authorize_group(call, operation, name)};
  }
  if (type != broker_resource)
    return {Code::invalid_request, "only topics, groups and brokers have settings"};
  if (const Code denied = call.authorize_cluster(operation); denied != Code::none) return {denied};
  const std::string self = std::to_string(Brokers(call).self());
  if (name.empty() || name == self) return {};
  return {Code::invalid_request, "this broker has ID " + self};
}

DescribedConfig to_described(const stream::ConfigEntry& entry,
                             const wire::DescribeConfigsRequest& request) {
  DescribedConfig config{.name = entry.name,
                         .value = entry.value,
                         .read_only = entry.read_only,
                         .is_default = entry.source == stream::ConfigSource::built_in,
                         .source = static_cast<std::int8_t>(entry.source),
                         .type = static_cast<std::int8_t>(entry.type)};
  if (request.documentation) config.documentation.emplace(entry.help);
  if (!request.synonyms) return config;
  config.synonyms.push_back({entry.name, entry.value, config.source});
  if (entry.source == stream::ConfigSource::topic)
    config.synonyms.push_back({entry.name, entry.default_value,
                               static_cast<std::int8_t>(stream::ConfigSource::built_in)});
  return config;
}

// Those of the broker, and those of the server that was asked.
std::vector<stream::ConfigEntry> node_configs(const Call& call) {
  using stream::ConfigType;
  std::vector<stream::ConfigEntry> entries = call.catalog().describe_broker_config();
  const auto add = [&](const char* name, ConfigType type, const std::string& value) {
    entries.push_back({name, value, stream::ConfigSource::broker, value, type, true});
  };
  const Limits& limits = call.context().options.limits;
  add("connections.max.idle.ms", ConfigType::int64, std::to_string(limits.idle_timeout.count()));
  add("connections.max.reauth.ms", ConfigType::int64,
      std::to_string(limits.session_lifetime_max.count()));
  // Tools take it for the version of Kafka. Produce, Fetch and Metadata have the versions of 4.0.
  add("inter.broker.protocol.version", ConfigType::string, "4.0-IV3");
  add("log.dirs", ConfigType::list, call.service().location());
  add("max.connections", ConfigType::int32, std::to_string(limits.connections_max));
  add("queued.max.request.bytes", ConfigType::int64, std::to_string(limits.request_memory_bytes));
  add("socket.request.max.bytes", ConfigType::int32, std::to_string(limits.request_bytes_max));
  std::ranges::sort(entries, {}, &stream::ConfigEntry::name);
  return entries;
}

// Nullopt for a type that Kafka does not have.
std::optional<std::vector<std::string>> config_resource_names(const Call& call, std::int8_t type) {
  std::vector<std::string> names;
  if (type == topic_resource) {
    for (const stream::TopicPtr& topic : call.catalog().topics()) names.push_back(topic->name);
  } else if (type == broker_resource) {
    const Brokers brokers(call);
    for (const Brokers::Broker& broker : brokers.alive())
      names.push_back(std::to_string(broker.id));
  } else if (type == group_resource) {
    names = stream::configured_groups(call.catalog());
  } else if (type != logger_resource && type != client_metrics_resource) {
    return std::nullopt;
  }
  return names;
}

void describe_configs(const Call& call, const wire::DescribeConfigsRequest& request,
                      const wire::DescribeConfigsRequest::Resource& resource,
                      wire::DescribeConfigsResponse::Resource& answer) {
  set_status(answer, check_config_resource(call, Operation::describe_configs, resource.type,
                                           resource.name));
  if (answer.error != Code::none) return;
  std::vector<stream::ConfigEntry> entries;
  if (resource.type == broker_resource) {
    entries = resource.name.empty() ? stream::describe_broker_defaults(call.catalog())
                                    : node_configs(call);
  } else if (resource.type == group_resource) {
    entries = stream::describe_group_config(call.catalog(), resource.name);
  } else if (const stream::TopicPtr topic = find_readable_topic(call, resource.name)) {
    entries = call.catalog().describe_config(*topic);
  } else {
    answer.error =
        first_error(stream::check_topic_name(resource.name).code, Code::unknown_topic_or_partition);
  }
  const auto& keys = resource.keys;
  for (const stream::ConfigEntry& entry : entries)
    if (!keys || keys->empty() || std::find(keys->begin(), keys->end(), entry.name) != keys->end())
      answer.configs.push_back(to_described(entry, request));
}

stream::Status add_change(stream::AlterConfigRequest& alter, wire::Setting& setting) {
  if (setting.value)
    alter.changes.push_back({setting.name, stream::ConfigOp::set, *std::move(setting.value)});
  return {};
}

stream::Status add_change(stream::AlterConfigRequest& alter, wire::SettingChange& change) {
  const auto operation = static_cast<stream::ConfigOp>(change.operation);
  if (operation < stream::ConfigOp::set || operation > stream::ConfigOp::subtract)
    return {Code::invalid_request, "unknown operation on " + change.name};
  if (!change.value && operation != stream::ConfigOp::remove)
    return {Code::invalid_request, change.name + " has no value"};
  alter.changes.push_back({change.name, operation, std::move(change.value).value_or("")});
  return {};
}

stream::Status authorize_dead_letters(const Call& call, const stream::AlterConfigRequest& alter) {
  for (const auto& [name, op, topic] : alter.changes) {
    if (name != stream::dead_letter_setting || op != stream::ConfigOp::set || topic.empty())
      continue;
    if (const Code denied = call.authorize(Operation::write, ResourceType::topic, topic);
        denied != Code::none)
      return {denied, "setting a dead-letter topic needs Write on that topic"};
  }
  return {};
}

template <class Resource>
void alter_configs(Call& call, Resource& resource, stream::AlterConfigRequest alter,
                   AlteredResource& answer) {
  answer.type = resource.type;
  answer.name = alter.topic = resource.name;
  stream::Status status =
      check_config_resource(call, Operation::alter_configs, resource.type, resource.name);
  Seen names;
  for (auto& config : resource.configs) {
    if (!status.ok()) break;
    status = names.first(config.name)
                 ? add_change(alter, config)
                 : stream::Status{Code::invalid_request, config.name + " is given more than once"};
  }
  if (status.ok() && resource.type == group_resource) status = authorize_dead_letters(call, alter);
  if (!status.ok()) return set_status(answer, std::move(status));
  if (resource.type == broker_resource) {
    const std::int32_t node = resource.name.empty() ? stream::every_node : Brokers(call).self();
    return stream::alter_broker_settings(call.catalog(), node, alter,
                                         then_set_status(call, answer));
  }
  if (resource.type == group_resource)
    return audit_of(call).alter_group_config(alter, then_set_status(call, answer));
  for (stream::ConfigChange& change : alter.changes)
    change.value = fitted_to_one_copy(call, change.name, std::move(change.value));
  audit_of(call).alter_config(std::move(alter), then_set_status(call, answer));
}

template <class Request>
void alter_all_configs(Call& call, Request& request, bool replace,
                       wire::AlterConfigsResponse& response) {
  response.resources.reserve(request.resources.size());
  for (auto& resource : request.resources)
    alter_configs(call, resource, {.replace = replace, .validate_only = request.validate_only},
                  response.resources.emplace_back());
}

}  // namespace

void handle(Call& call, wire::DescribeConfigsRequest& request,
            wire::DescribeConfigsResponse& response) {
  Seen seen;
  for (const auto& resource : request.resources) {
    if (!seen.first(resource.name, resource.type)) continue;
    response.resources.push_back({.type = resource.type, .name = resource.name});
    describe_configs(call, request, resource, response.resources.back());
  }
}

void handle(Call& call, wire::AlterConfigsRequest& request, wire::AlterConfigsResponse& response) {
  alter_all_configs(call, request, true, response);
}

void handle(Call& call, wire::IncrementalAlterConfigsRequest& request,
            wire::AlterConfigsResponse& response) {
  alter_all_configs(call, request, false, response);
}

void handle(Call& call, wire::ListConfigResourcesRequest& request,
            wire::ListConfigResourcesResponse& response) {
  response.error = call.authorize_cluster(Operation::describe_configs);
  if (response.error != Code::none) return;
  std::set<std::int8_t> types(request.types.begin(), request.types.end());
  // Version 0 lists only subscriptions to client metrics.
  if (types.empty() && call.version() > 0)
    types = {topic_resource, broker_resource, group_resource};
  for (const std::int8_t type : types) {
    auto names = config_resource_names(call, type);
    if (!names) {
      response = {.error = wire::code::unsupported_version};
      return;
    }
    for (std::string& name : *names) response.resources.push_back({std::move(name), type});
  }
}

}  // namespace varve::inline v0::kafka
