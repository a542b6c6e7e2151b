// Topic administration and GetServers.
#include <vector>

#include "grpc/handlers.hpp"
#include "varve/v1/broker.pb.h"

namespace varve::inline v0::grpc {
namespace {

void require_topic_change(const stream::Status& status) {
  switch (status.code) {
    case stream::Errc::invalid_config:
    case stream::Errc::invalid_request:
      return require_ok(status, "config");
    case stream::Errc::invalid_partitions:
    case stream::Errc::policy_violation:
      return require_ok(status, "partition_count");
    default:
      return require_ok(status, "topic");
  }
}

template <class Response>
stream::Done<stream::Status> reply_when_changed(Call& call) {
  return call.then<stream::Status>([&call](const stream::Status& status) {
    require_topic_change(status);
    call.reply(Response());
  });
}

}  // namespace

void create_topic(Call& call) {
  const auto request = call.request<v1::CreateTopicRequest>();
  call.authorize_creation(request.topic());
  if (request.partition_count() < 0) throw invalid("partition_count", "must not be negative");
  stream::CreateTopicRequest create{.name = request.topic()};
  if (request.partition_count() > 0) create.partitions = request.partition_count();
  for (const auto& entry : request.config()) create.config.emplace(entry.first, entry.second);
  const auto created = [&call](const stream::TopicResult& result) {
    require_topic_change(result.status);
    v1::CreateTopicResponse response;
    response.set_partition_count(static_cast<std::int32_t>(result.topic->partitions.size()));
    call.reply(response);
  };
  call.service().create_topic(std::move(create), call.then<stream::TopicResult>(created));
}

void delete_topic(Call& call) {
  const auto request = call.request<v1::DeleteTopicRequest>();
  call.find_topic(Operation::remove, request.topic());
  call.service().delete_topic(request.topic(), reply_when_changed<v1::DeleteTopicResponse>(call));
}

void list_topics(Call& call) {
  call.request<v1::ListTopicsRequest>();
  v1::ListTopicsResponse response;
  for (const stream::TopicPtr& topic : call.service().topics()) {
    if (!call.allows(Operation::describe, ResourceType::topic, topic->name)) continue;
    v1::TopicSummary& added = *response.add_topics();
    added.set_name(topic->name);
    added.set_partition_count(static_cast<std::int32_t>(topic->partitions.size()));
  }
  call.reply(response);
}

void describe_topic(Call& call) {
  using Descriptions = std::vector<stream::PartitionDescription>;
  const auto request = call.request<v1::DescribeTopicRequest>();
  const stream::TopicPtr topic = call.find_topic(Operation::describe, request.topic());
  std::vector<stream::TopicPartition> partitions;
  partitions.reserve(topic->partitions.size());
  for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index)
    partitions.push_back({topic->name, index});
  const auto described = [&call, topic](const Descriptions& all) {
    v1::DescribeTopicResponse response;
    for (const stream::PartitionDescription& one : all) {
      v1::Partition& added = *response.add_partitions();
      added.set_partition(one.id.partition);
      added.set_start_offset(one.log_start_offset);
      added.set_end_offset(one.high_watermark);
      added.set_size_bytes(static_cast<std::int64_t>(one.size_bytes));
      added.set_leader(topic->partitions.at(static_cast<std::size_t>(one.id.partition)).leader);
      if (!one.status.ok()) added.set_error(to_utf8(one.status.error().message()));
    }
    if (call.allows(Operation::describe_configs, ResourceType::topic, topic->name))
      for (const stream::ConfigEntry& entry : call.service().describe_config(*topic))
        (*response.mutable_config())[entry.name] = to_utf8(entry.value);
    call.reply(response);
  };
  call.service().describe_partitions(std::move(partitions), false,
                                     call.then<Descriptions>(described));
}

void alter_topic_config(Call& call) {
  const auto request = call.request<v1::AlterTopicConfigRequest>();
  call.find_topic(Operation::alter_configs, request.topic());
  stream::AlterConfigRequest alter{.topic = request.topic()};
  for (const auto& entry : request.config())
    alter.changes.push_back({entry.first, stream::ConfigOp::set, entry.second});
  for (const std::string& name : request.remove())
    alter.changes.push_back({name, stream::ConfigOp::remove});
  call.service().alter_config(std::move(alter),
                              reply_when_changed<v1::AlterTopicConfigResponse>(call));
}

void create_partitions(Call& call) {
  const auto request = call.request<v1::CreatePartitionsRequest>();
  call.find_topic(Operation::alter, request.topic());
  call.service().add_partitions(request.topic(), request.partition_count(), false,
                                reply_when_changed<v1::CreatePartitionsResponse>(call));
}

void get_servers(Call& call) {
  call.request<v1::GetServersRequest>();
  v1::GetServersResponse response;
  response.set_cluster_id(call.service().cluster_id());
  v1::Server& server = *response.add_servers();
  server.set_id(stream::single_node_id);
  server.set_address(to_utf8(call.context.advertised));
  call.reply(response);
}

}  // namespace varve::inline v0::grpc
