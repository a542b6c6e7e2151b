#include "topic_configs.hpp"

#include <fmt/format.h>

#include "cli/parse.hpp"
#include "kafka/wire/topics.hpp"

namespace varve::cli {
namespace {

// Converts units, which brokers do not understand.
Result<std::string> config_value(const std::string& key, const std::string& value) {
  const bool is_time = key.ends_with(".ms");
  std::string word = normalized(value);
  // These values exist only in lower case, and the command accepts them in any.
  if (key == "cleanup.policy" || key == "compression.type" || word == "true" || word == "false")
    return word;
  if (!is_time && !key.ends_with(".bytes")) return value;
  if (!word.empty() && word.find_first_not_of("-0123456789") == std::string::npos) return word;
  if (word == "forever" || word == "unlimited") return std::string("-1");
  if (!is_time)
    return parse_size(value, 0, INT64_MAX).transform([](auto size) {
      return std::to_string(size);
    });
  return parse_duration(value, std::chrono::milliseconds(1)).transform([](auto duration) {
    return std::to_string(duration.count());
  });
}

}  // namespace

Result<void> set_config(TopicConfigs& configs, const std::string& key, const std::string& text) {
  Result<std::string> value = config_value(key, text);
  if (!value) return value.error();
  configs[key] = *std::move(value);
  return {};
}

void add_reset_option(Command& alter, std::vector<std::string>& keys) {
  alter.option("--reset", "KEY", append_to(keys), "Return a setting to its default; repeatable")
      .repeatable();
}

Result<ReportedTopic> find_topic(AdminClient& client, const std::string& name) {
  auto response = client.ask(wire::VarveTopicsRequest{std::vector{name}, true});
  if (!response) return response.error();
  if (response->topics.size() != 1) return invalid_response();
  VARVE_CLI_TRY(check_outcome(response->topics[0], fmt::format("cannot use topic '{}'", name)));
  return std::move(response->topics[0]);
}

Result<DescribedConfigs> configs_of(const ReportedTopic& topic) {
  if (!topic.configs)
    return kafka_error(fmt::format("cannot read the settings of topic '{}'", topic.name),
                       static_cast<int>(wire::code::topic_authorization_failed));
  DescribedConfigs configs;
  for (const auto& [name, value, is_own, default_value] : *topic.configs) {
    configs.all[name] = value;
    if (is_own) configs.own[name] = value;
    configs.inherited[name] = is_own ? default_value : value;
  }
  return configs;
}

Result<void> change_configs(AdminClient& client, const std::string& name,
                            const TopicConfigs& configs, const std::set<std::string>& resets,
                            const std::string& what, bool dry_run) {
  constexpr wire::Int8 set_operation = 0;
  constexpr wire::Int8 delete_operation = 1;
  if (configs.contains(""))
    return Error(Errc::invalid_argument, "--config: the KEY of KEY=VALUE is empty");
  wire::IncrementalAlterConfigsRequest request;
  request.validate_only = dry_run;
  request.resources.push_back({static_cast<wire::Int8>(RD_KAFKA_RESOURCE_TOPIC), name});
  auto& changes = request.resources.back().configs;
  for (const auto& [key, value] : configs) changes.push_back({key, set_operation, value});
  for (const std::string& key : resets)
    if (!configs.contains(key)) changes.push_back({key, delete_operation});
  const auto response = client.send(request, 1);
  if (!response) return response.error();
  if (response->resources.size() != 1) return invalid_response();
  return check_outcome(response->resources.front(), what);
}

}  // namespace varve::cli
