// Topics.
#include <vector>

#include <nlohmann/json.hpp>

#include "auth/report_access.hpp"
#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "http/revision.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/admin/topic_report.hpp"
#include "stream/topic/quorum_preset.hpp"

namespace varve::inline v0::http {
namespace {

using MeasuredTopics = std::vector<stream::MeasuredTopic>;

Json replicas_json(const stream::PartitionReplicas& partition) {
  Json list = Json::array();
  for (const stream::ReplicaInfo& one : partition.replicas)
    list.push_back({{"node", one.node},
                    {"in_sync", one.in_sync},
                    {"lag", one.lag ? Json(*one.lag) : Json(nullptr)}});
  return list;
}

Json total_json(const stream::Total& total) {
  const auto shown = total.shown();
  return shown ? Json(*shown) : Json(nullptr);
}

Json topic_summary(const stream::TopicReport& topic) {
  Json summary = {
      {"name", topic.name},
      {"id", stream::to_text(topic.id)},
      {"partition_count", topic.partitions.size()},
      {"partitions_offline", topic.offline},
      {"size_bytes", total_json(topic.size_bytes)},
      {"archived_bytes", total_json(topic.archived_bytes)},
      {"record_count", total_json(topic.offsets)},
      {"compacted", topic.is_compacted},
      {"records_in", total_json(topic.records_in)},
      {"bytes_in", total_json(topic.bytes_in)},
      {"bytes_out", total_json(topic.bytes_out)},
      {"traffic_id", topic.counted_by ? Json(revision_of(Json(*topic.counted_by))) : Json(nullptr)},
      {"replicas", topic.replicas},
      {"write_quorum", topic.write_quorum},
      {"read_quorum", topic.read_quorum},
      {"partitions_under_replicated", topic.under_replicated},
      {"partitions_damaged", topic.damaged},
      {"partitions_moving", topic.moving}};
  if (topic.held_back.known > 0) summary["held_back"] = topic.held_back.known;
  if (topic.retention) {
    summary["retention_ms"] = topic.retention->age.count();
    summary["retention_bytes"] = topic.retention->bytes;
  }
  return summary;
}

Json partition_detail(const stream::PartitionReport& one) {
  const auto size = [](std::int64_t count) { return count < 0 ? Json(nullptr) : Json(count); };
  Json entry = {{"partition", one.index},
                {"start_offset", one.start_offset},
                {"end_offset", one.end_offset},
                {"size_bytes", size(one.size_bytes)},
                {"archived_bytes", size(one.archived_bytes)},
                {"leader", one.placement.leader ? Json(*one.placement.leader) : Json(nullptr)},
                {"replicas", replicas_json(one.placement)}};
  if (one.move) {
    entry["moving"] = true;
    entry["adding"] = one.move->adding;
    entry["removing"] = one.move->removing;
  }
  if (!one.status.ok()) entry["error"] = Failure(one.status).message;
  if (one.held_back > 0) entry["held_back"] = one.held_back;
  if (!one.damage.empty()) entry["damage"] = split_at(one.damage, '\n');
  return entry;
}

Json topic_detail(const Exchange& exchange, const stream::MeasuredTopic& measured) {
  const stream::Viewer viewer = auth::viewer_of(exchange.caller);
  const stream::TopicReport topic = stream::report_topic(exchange.service(), measured, viewer);
  Json partitions = Json::array();
  for (const stream::PartitionReport& one : topic.partitions)
    partitions.push_back(partition_detail(one));
  Json config = Json::array();
  if (const auto settings = stream::report_settings(exchange.catalog(), *measured.metadata, viewer))
    for (const stream::ConfigEntry& entry : *settings)
      config.push_back({{"name", entry.name},
                        {"value", entry.value},
                        {"default_value", entry.default_value},
                        {"is_default", entry.source != stream::ConfigSource::topic},
                        {"help", std::string(entry.help)}});
  Json detail = topic_summary(topic);
  detail["partitions"] = std::move(partitions);
  detail["config"] = std::move(config);
  return detail;
}

stream::TopicConfig topic_config_of(const Fields& request) {
  stream::TopicConfig config;
  const InputJson* const given = request.find("config");
  if (given == nullptr) return config;
  if (!given->is_object()) throw invalid_field("config", "must be an object");
  for (const auto& item : given->items()) {
    const InputJson& value = item.value();
    if (value.is_structured() || value.is_null())
      throw invalid_field("config." + item.key(), "must be a string, a number or a boolean");
    config[item.key()] = value.is_string() ? value.get<std::string>() : value.dump();
  }
  return config;
}

stream::CreateTopicRequest creation_request(const stream::Service& service, const Fields& fields) {
  fields.allow_only({"name", "partitions", "config", "replicas", "write_quorum", "quorum"});
  const std::string name = fields.required_text("name");
  const auto partitions = fields.integer("partitions", 1, INT32_MAX).value_or(-1);
  const auto count = [&](const char* field) {
    return static_cast<std::uint32_t>(fields.integer(field, 1, INT32_MAX).value_or(0));
  };
  const auto preset = stream::find_quorum_preset(fields.text("quorum").value_or("balanced"));
  if (!preset) throw invalid_field("quorum", "must be balanced, write-optimized or read-optimized");
  const stream::TopicOptions options{.config = topic_config_of(fields),
                                     .replicas = count("replicas"),
                                     .quorum = *preset,
                                     .write_quorum = count("write_quorum")};
  auto request = stream::make_create_request(service, name, options);
  if (!request) throw Failure(stream::to_status(request.error()), "quorum");
  request->partitions = static_cast<std::int32_t>(partitions);
  return *std::move(request);
}

std::string creation_field(stream::Errc code) {
  if (code == stream::Errc::invalid_config) return "config";
  if (code == stream::Errc::invalid_partitions) return "partitions";
  if (code == stream::Errc::invalid_replication_factor) return "replicas";
  const bool named =
      code == stream::Errc::invalid_topic || code == stream::Errc::topic_already_exists;
  return named ? "name" : "";
}

}  // namespace

void list_topics(Exchange& exchange) {
  const stream::Viewer viewer = auth::viewer_of(exchange.caller);
  const auto measured = [&exchange, viewer](const MeasuredTopics& topics) {
    Json list = Json::array();
    for (const stream::MeasuredTopic& one : topics)
      list.push_back(topic_summary(stream::report_topic(exchange.service(), one, viewer)));
    exchange.respond(200, {{"topics", std::move(list)}});
  };
  stream::measure_topics(exchange.service(), stream::visible_topics(exchange.catalog(), viewer),
                         stream::Reach::all, exchange.then<MeasuredTopics>(measured));
}

void create_topic(Exchange& exchange) {
  const InputJson body = parse_input(exchange.request.body);
  stream::CreateTopicRequest request = creation_request(exchange.service(), Fields(body));
  exchange.authorize_creation(request.name);
  const auto created = [&exchange](const stream::TopicResult& result) {
    if (!result.topic) throw Failure(result.status, creation_field(result.status.code));
    exchange.response_headers.emplace_back("Location", "topics/" + result.topic->name);
    exchange.respond(
        201, {{"name", result.topic->name}, {"partition_count", result.topic->partitions.size()}});
  };
  exchange.audit().create_topic(std::move(request), exchange.then<stream::TopicResult>(created));
}

void get_topic(Exchange& exchange) {
  const stream::TopicPtr topic =
      exchange.find_topic(Operation::describe, exchange.variable("topic"));
  const auto measured = [&exchange](const MeasuredTopics& topics) {
    exchange.respond(200, topic_detail(exchange, topics.front()));
  };
  stream::measure_topics(exchange.service(), {topic}, stream::Reach::all,
                         exchange.then<MeasuredTopics>(measured));
}

void delete_topic(Exchange& exchange) {
  const stream::TopicPtr topic = exchange.find_topic(Operation::remove, exchange.variable("topic"));
  const auto deleted = [&exchange](const stream::Status& status) {
    require_ok(status);
    exchange.respond(Response{204});
  };
  exchange.audit().delete_topic(topic->name, exchange.then<stream::Status>(deleted));
}

}  // namespace varve::inline v0::http
