#include "topic_configs.hpp"

#include <fmt/format.h>

#include "cli/parse.hpp"
#include "kafka/wire/topics.hpp"
#include "report.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using ConfigResource = Owned<rd_kafka_ConfigResource_t, rd_kafka_ConfigResource_destroy>;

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

Result<void> resource_outcome(std::span<const rd_kafka_ConfigResource_t*> results,
                              const std::string& what) {
  if (results.size() != 1) return kafka_error(what, RD_KAFKA_RESP_ERR__BAD_MSG);
  const rd_kafka_resp_err_t code = rd_kafka_ConfigResource_error(results[0]);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return {};
  return kafka_error(what, code, rd_kafka_ConfigResource_error_string(results[0]));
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

Result<DescribedConfigs> configs_of(const Client& client, const std::string& name) {
  const std::string what = fmt::format("cannot read the settings of topic '{}'", name);
  const ConfigResource resource(rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, name.c_str()));
  const auto event = client.request(what, [&](auto* options, auto* queue) {
    auto* one = resource.get();
    rd_kafka_DescribeConfigs(client.handle(), &one, 1, options, queue);
  });
  if (!event.has_value()) return event.error();
  const auto results = span_of(rd_kafka_DescribeConfigs_result_resources, event->get());
  VARVE_CLI_TRY(resource_outcome(results, what));
  DescribedConfigs configs;
  for (const auto* entry : span_of(rd_kafka_ConfigResource_configs, results[0])) {
    const char* const value = rd_kafka_ConfigEntry_value(entry);
    if (value == nullptr) continue;
    configs.all[rd_kafka_ConfigEntry_name(entry)] = value;
    if (rd_kafka_ConfigEntry_source(entry) == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
      configs.own[rd_kafka_ConfigEntry_name(entry)] = value;
    else
      configs.inherited[rd_kafka_ConfigEntry_name(entry)] = value;
    // Synonyms are in the order of their precedence.
    for (const auto* synonym : span_of(rd_kafka_ConfigEntry_synonyms, entry)) {
      const char* const fallback = rd_kafka_ConfigEntry_value(synonym);
      if (fallback != nullptr &&
          rd_kafka_ConfigEntry_source(synonym) != RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG)
        configs.inherited.emplace(rd_kafka_ConfigEntry_name(entry), fallback);
    }
  }
  return configs;
}

// librdkafka 2.0 has only AlterConfigs, which replaces all settings.
Result<void> change_configs(const Client& client, const std::string& name,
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
  const auto node = WireClient::connect(client.connection());
  if (!node.has_value()) return node.error();
  const auto response = (*node)->call(std::move(request), 1);
  if (!response) return response.error();
  if (response->resources.size() != 1) return invalid_response();
  return check_outcome(response->resources.front(), what);
}

}  // namespace varve::cli
