// Topics.
#include <span>

#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"

namespace varve::inline v0::http {
namespace {

using Descriptions = std::vector<stream::PartitionDescription>;

Json topic_summary(const stream::TopicMetadata& topic,
                   std::span<const stream::PartitionDescription> partitions) {
  stream::PartitionDescription sum;
  std::int64_t records = 0;
  std::size_t offline = 0;
  for (const stream::PartitionDescription& one : partitions) {
    offline += one.status.ok() ? 0U : 1U;
    records += one.high_watermark - one.log_start_offset;
    sum.size_bytes += one.size_bytes;
    sum.records_in += one.records_in;
    sum.bytes_in += one.bytes_in;
    sum.bytes_out += one.bytes_out;
  }
  return {{"name", topic.name},
          {"partition_count", partitions.size()},
          {"partitions_offline", offline},
          {"size_bytes", sum.size_bytes},
          {"record_count", records},
          {"records_in", sum.records_in},
          {"bytes_in", sum.bytes_in},
          {"bytes_out", sum.bytes_out}};
}

Json topic_detail(const Exchange& exchange, const stream::TopicMetadata& topic,
                  const Descriptions& described) {
  Json partitions = Json::array();
  for (const stream::PartitionDescription& one : described) {
    Json entry = {{"partition", one.id.partition},
                  {"start_offset", one.log_start_offset},
                  {"end_offset", one.high_watermark},
                  {"size_bytes", one.size_bytes}};
    if (!one.status.ok()) entry["error"] = Failure(one.status).message;
    partitions.push_back(std::move(entry));
  }
  Json config = Json::array();
  if (exchange.allows(Operation::describe_configs, ResourceType::topic, topic.name)) {
    for (const stream::ConfigEntry& entry : exchange.service().describe_config(topic))
      config.push_back({{"name", entry.name},
                        {"value", entry.value},
                        {"is_default", entry.source != stream::ConfigSource::topic},
                        {"help", std::string(entry.help)}});
  }
  Json detail = topic_summary(topic, described);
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

std::string creation_field(stream::Errc code) {
  if (code == stream::Errc::invalid_config) return "config";
  if (code == stream::Errc::invalid_partitions) return "partitions";
  const bool named =
      code == stream::Errc::invalid_topic || code == stream::Errc::topic_already_exists;
  return named ? "name" : "";
}

}  // namespace

void list_topics(Exchange& exchange) {
  std::vector<stream::TopicPtr> topics = exchange.service().topics();
  std::erase_if(topics, [&](const stream::TopicPtr& topic) {
    return !exchange.allows(Operation::describe, ResourceType::topic, topic->name);
  });
  std::vector<stream::TopicPartition> all;
  for (const stream::TopicPtr& topic : topics)
    for (stream::TopicPartition& one : partitions_of(*topic)) all.push_back(std::move(one));
  const auto described = [&exchange, topics](const Descriptions& partitions) {
    Json list = Json::array();
    std::span<const stream::PartitionDescription> rest(partitions);
    for (const stream::TopicPtr& topic : topics) {
      list.push_back(topic_summary(*topic, rest.first(topic->partitions.size())));
      rest = rest.subspan(topic->partitions.size());
    }
    exchange.respond(200, {{"topics", std::move(list)}});
  };
  exchange.service().describe_partitions(std::move(all), false,
                                         exchange.then<Descriptions>(described));
}

void create_topic(Exchange& exchange) {
  const InputJson body = parse_input(without_bom(exchange.request.body));
  const Fields fields(body);
  fields.allow_only({"name", "partitions", "config"});
  stream::CreateTopicRequest request;
  request.name = fields.required_text("name");
  request.partitions =
      static_cast<std::int32_t>(fields.integer("partitions", 1, INT32_MAX).value_or(-1));
  request.config = topic_config_of(fields);
  exchange.authorize_creation(request.name);
  const auto created = [&exchange](const stream::TopicResult& result) {
    if (!result.topic) throw Failure(result.status, creation_field(result.status.code));
    exchange.response_headers.emplace_back("Location", "topics/" + result.topic->name);
    exchange.respond(
        201, {{"name", result.topic->name}, {"partition_count", result.topic->partitions.size()}});
  };
  exchange.service().create_topic(std::move(request), exchange.then<stream::TopicResult>(created));
}

void get_topic(Exchange& exchange) {
  const stream::TopicPtr topic =
      exchange.find_topic(Operation::describe, exchange.variable("topic"));
  const auto described = [&exchange, topic](const Descriptions& partitions) {
    exchange.respond(200, topic_detail(exchange, *topic, partitions));
  };
  exchange.service().describe_partitions(partitions_of(*topic), false,
                                         exchange.then<Descriptions>(described));
}

void delete_topic(Exchange& exchange) {
  const stream::TopicPtr topic = exchange.find_topic(Operation::remove, exchange.variable("topic"));
  const auto deleted = [&exchange](const stream::Status& status) {
    require_ok(status);
    exchange.respond(Response{204});
  };
  exchange.service().delete_topic(topic->name, exchange.then<stream::Status>(deleted));
}

}  // namespace varve::inline v0::http
