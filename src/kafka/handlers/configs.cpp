// Requests that read and change settings.
#include <algorithm>

#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

constexpr std::int8_t topic_resource = 2;
constexpr std::int8_t broker_resource = 4;

using DescribedConfig = wire::DescribeConfigsResponse::Config;
using AlteredResource = wire::AlterConfigsResponse::Resource;

// The empty name means the defaults of all brokers.
stream::Status check_config_resource(const Call& call, Operation operation, std::int8_t type,
                                     const std::string& name) {
  if (type == topic_resource) return {call.authorize(operation, ResourceType::topic, name)};
  if (type != broker_resource)
    return {Code::invalid_request, "only topics and brokers have settings"};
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

void describe_configs(const Call& call, const wire::DescribeConfigsRequest& request,
                      const wire::DescribeConfigsRequest::Resource& resource,
                      wire::DescribeConfigsResponse::Resource& answer) {
  set_status(answer, check_config_resource(call, Operation::describe_configs, resource.type,
                                           resource.name));
  if (answer.error != Code::none) return;
  std::vector<stream::ConfigEntry> entries;
  if (resource.type == broker_resource) {
    if (!resource.name.empty()) entries = call.catalog().describe_broker_config();
  } else if (const stream::TopicPtr topic = call.catalog().topic(resource.name)) {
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

template <class Resource>
void alter_configs(Call& call, Resource& resource, stream::AlterConfigRequest alter,
                   AlteredResource& answer) {
  answer.type = resource.type;
  answer.name = alter.topic = resource.name;
  stream::Status status =
      check_config_resource(call, Operation::alter_configs, resource.type, resource.name);
  if (status.ok() && resource.type == broker_resource)
    status = {Code::invalid_config,
              "broker settings cannot be changed while running; change the server's configuration"};
  Seen names;
  for (auto& config : resource.configs) {
    if (!status.ok()) break;
    status = names.first(config.name)
                 ? add_change(alter, config)
                 : stream::Status{Code::invalid_request, config.name + " is given more than once"};
  }
  if (!status.ok()) return set_status(answer, std::move(status));
  call.catalog().alter_config(std::move(alter), then_set_status(call, answer));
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

}  // namespace varve::inline v0::kafka
