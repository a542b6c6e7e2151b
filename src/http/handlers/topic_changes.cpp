// Changes of a topic's settings and of its number of partitions.
#include <algorithm>

#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "http/revision.hpp"
#include "stream/topic/deletion_warnings.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::http {
namespace {

std::string config_revision(const stream::TopicMetadata& topic,
                            const stream::AlterConfigRequest& request) {
  Json state = Json::array({stream::to_text(topic.id)});
  for (const auto& [name, value] : topic.config) state.push_back({name, value});
  for (const stream::ConfigChange& one : request.changes)
    state.push_back({one.name, one.value, one.op == stream::ConfigOp::set});
  return revision_of(state);
}

void require_change_ok(const stream::Status& status) {
  if (status.code == stream::Errc::invalid_config) throw Failure(status, "config");
  if (status.code == stream::Errc::invalid_partitions) throw Failure(status, "partitions");
  require_ok(status);
}

stream::Done<stream::Status> respond_to_change(Exchange& exchange) {
  return exchange.then<stream::Status>([&exchange](const stream::Status& status) {
    require_change_ok(status);
    exchange.respond(Response{204});
  });
}

template <class T>
T valid_config(Result<T> result) {
  if (!result) throw Failure(stream::to_status(result.error()), "config");
  return *std::move(result);
}

// Lists all settings that differ, because some defaults depend on other settings.
Json config_preview(const stream::Catalog& catalog, const stream::TopicMetadata& topic,
                    const stream::AlterConfigRequest& request) {
  const stream::BrokerOptions& broker = catalog.options();
  stream::TopicMetadata changed = topic;
  changed.config = valid_config(stream::apply_changes(topic.config, request, broker));
  const auto effective = [&](const stream::TopicConfig& config) {
    return valid_config(
        stream::resolve_settings(config, broker, stream::any_replicas, catalog.topic_overrides()));
  };
  const auto before = effective(topic.config);
  valid_config(stream::accept_config(changed.config, topic.config, broker, stream::any_replicas));
  const auto after = effective(changed.config);
  const std::vector<stream::ConfigEntry> entries = catalog.describe_config(topic);
  Json changes = Json::array();
  for (const stream::ConfigEntry& entry : catalog.describe_config(changed)) {
    const auto old = std::ranges::find(entries, entry.name, &stream::ConfigEntry::name);
    if (old != entries.end() && old->value == entry.value && old->source == entry.source) continue;
    changes.push_back({{"name", entry.name},
                       {"old_value", old != entries.end() ? old->value : entry.default_value},
                       {"value", entry.value},
                       {"is_default", entry.source != stream::ConfigSource::topic}});
  }
  return {{"changes", std::move(changes)},
          {"warnings", stream::deletion_warnings(before, after)},
          {"revision", config_revision(topic, request)}};
}

}  // namespace

void preview_topic_config(Exchange& exchange) {
  const auto topic = exchange.find_topic(Operation::alter_configs, exchange.variable("topic"));
  exchange.authorize(Operation::describe_configs, ResourceType::topic, topic->name);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"config"});
  stream::AlterConfigRequest request{topic->name, fields.config_changes()};
  request.validate_only = true;
  const auto validated = [&exchange, topic, request](const stream::Status& status) {
    require_change_ok(status);
    exchange.respond(200, config_preview(exchange.catalog(), *topic, request));
  };
  exchange.catalog().alter_config(std::move(request), exchange.then<stream::Status>(validated));
}

void alter_topic_config(Exchange& exchange) {
  const auto topic = exchange.find_topic(Operation::alter_configs, exchange.variable("topic"));
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"config", "revision"});
  stream::AlterConfigRequest request{topic->name, fields.config_changes()};
  if (const auto seen = fields.text("revision"); seen && *seen != config_revision(*topic, request))
    throw stale_preview("the topic or the request has changed");
  exchange.audit().alter_config(std::move(request), respond_to_change(exchange));
}

void add_partitions(Exchange& exchange) {
  const auto topic = exchange.find_topic(Operation::alter, exchange.variable("topic"));
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"partitions"});
  const auto total = static_cast<std::int32_t>(fields.required_integer("partitions", 1, INT32_MAX));
  exchange.audit().place_partitions({topic->name, total}, respond_to_change(exchange));
}

}  // namespace varve::inline v0::http
