// Topics.
#include <algorithm>
#include <span>

#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/topic/quorum_preset.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::http {
namespace {

using Descriptions = std::vector<stream::PartitionDescription>;

Json replicas_json(const stream::PartitionReplicas& partition) {
  Json list = Json::array();
  for (const stream::ReplicaInfo& one : partition.replicas)
    list.push_back({{"node", one.node},
                    {"in_sync", one.in_sync},
                    {"lag", one.lag ? Json(*one.lag) : Json(nullptr)}});
  return list;
}

bool is_damaged(const stream::PartitionDescription& partition) {
  return partition.status.ok() && !partition.status.message.empty();
}

Json topic_summary(const Exchange& exchange, const stream::TopicMetadata& topic,
                   const stream::TopicReplication& replication,
                   std::span<const stream::PartitionDescription> partitions) {
  stream::PartitionDescription sum;
  std::int64_t records = 0;
  std::int64_t held_back = 0;
  std::size_t offline = 0;
  for (const stream::PartitionDescription& one : partitions) {
    offline += one.status.ok() ? 0U : 1U;
    records += one.high_watermark - one.log_start_offset;
    held_back += one.held_back();
    sum.size_bytes += one.size_bytes;
    sum.archived_bytes += one.archived_bytes;
    sum.records_in += one.records_in;
    sum.bytes_in += one.bytes_in;
    sum.bytes_out += one.bytes_out;
  }
  const auto under_replicated =
      std::ranges::count_if(topic.partitions, &stream::PartitionMetadata::under_replicated);
  const auto settings =
      stream::resolve_settings(topic.config, exchange.service().options(), replication.replicas,
                               exchange.service().catalog().topic_overrides());
  Json summary = {{"name", topic.name},
                  {"id", stream::to_text(topic.id)},
                  {"partition_count", partitions.size()},
                  {"partitions_offline", offline},
                  {"size_bytes", sum.size_bytes},
                  {"archived_bytes", sum.archived_bytes},
                  {"record_count", records},
                  {"compacted", settings && settings->compaction},
                  {"records_in", sum.records_in},
                  {"bytes_in", sum.bytes_in},
                  {"bytes_out", sum.bytes_out},
                  {"replicas", replication.replicas},
                  {"write_quorum", replication.write_quorum},
                  {"read_quorum", replication.read_quorum},
                  {"partitions_under_replicated", under_replicated},
                  {"partitions_damaged", std::ranges::count_if(partitions, is_damaged)}};
  if (held_back > 0) summary["held_back"] = held_back;
  if (settings && settings->deletes &&
      exchange.caller.allows(Operation::describe_configs, ResourceType::topic, topic.name)) {
    summary["retention_ms"] = settings->retention.age.count();
    summary["retention_bytes"] = settings->retention.bytes;
  }
  return summary;
}

Json topic_detail(const Exchange& exchange, const stream::TopicMetadata& topic,
                  const Descriptions& described) {
  const auto replication = stream::describe_replication(exchange.service(), topic);
  Json partitions = Json::array();
  for (const stream::PartitionDescription& one : described) {
    const auto& placed = replication.partitions.at(partitions.size());
    Json entry = {{"partition", one.id.partition},
                  {"start_offset", one.log_start_offset},
                  {"end_offset", one.high_watermark},
                  {"size_bytes", one.size_bytes},
                  {"archived_bytes", one.archived_bytes},
                  {"leader", placed.leader ? Json(*placed.leader) : Json(nullptr)},
                  {"replicas", replicas_json(placed)}};
    if (!one.status.ok()) entry["error"] = Failure(one.status).message;
    if (one.held_back() > 0) entry["held_back"] = one.held_back();
    if (is_damaged(one)) entry["damage"] = split_at(one.status.message, '\n');
    partitions.push_back(std::move(entry));
  }
  Json config = Json::array();
  if (exchange.caller.allows(Operation::describe_configs, ResourceType::topic, topic.name)) {
    for (const stream::ConfigEntry& entry : exchange.catalog().describe_config(topic))
      config.push_back({{"name", entry.name},
                        {"value", entry.value},
                        {"default_value", entry.default_value},
                        {"is_default", entry.source != stream::ConfigSource::topic},
                        {"help", std::string(entry.help)}});
  }
  Json detail = topic_summary(exchange, topic, replication, described);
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
  std::vector<stream::TopicPtr> topics = exchange.catalog().topics();
  std::erase_if(topics, [&](const stream::TopicPtr& topic) {
    return !exchange.caller.allows(Operation::describe, ResourceType::topic, topic->name);
  });
  std::vector<stream::TopicPartition> all;
  for (const stream::TopicPtr& topic : topics)
    for (stream::TopicPartition& one : stream::partitions_of(*topic)) all.push_back(std::move(one));
  const auto described = [&exchange, topics](const Descriptions& partitions) {
    Json list = Json::array();
    std::span<const stream::PartitionDescription> rest(partitions);
    for (const stream::TopicPtr& topic : topics) {
      list.push_back(topic_summary(exchange, *topic,
                                   stream::describe_replication(exchange.service(), *topic),
                                   rest.first(topic->partitions.size())));
      rest = rest.subspan(topic->partitions.size());
    }
    exchange.respond(200, {{"topics", std::move(list)}});
  };
  exchange.send(stream::DescribePartitions{std::move(all), false}, described);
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
  const auto described = [&exchange, topic](const Descriptions& partitions) {
    exchange.respond(
        200,
        topic_detail(exchange, *stream::latest_metadata(exchange.service(), topic), partitions));
  };
  exchange.send(stream::DescribePartitions{stream::partitions_of(*topic), false}, described);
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
