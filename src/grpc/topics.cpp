// Topic administration and GetServers.
#include <vector>

#include "auth/report_access.hpp"
#include "grpc/handlers.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/admin/topic_report.hpp"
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
    case stream::Errc::invalid_replication_factor:
      return require_ok(status, "replicas");
    default:
      return require_ok(status, "topic");
  }
}

stream::CreateTopicRequest creation_request(const stream::Service& service,
                                            const v1::CreateTopicRequest& request) {
  if (request.partition_count() < 0) throw invalid("partition_count", "must not be negative");
  if (request.replicas() < 0) throw invalid("replicas", "must not be negative");
  if (request.write_quorum() < 0) throw invalid("write_quorum", "must not be negative");
  if (!v1::Quorum_IsValid(request.quorum())) throw invalid("quorum", "is not a known preset");
  stream::TopicOptions options;
  for (const auto& entry : request.config()) options.config.emplace(entry.first, entry.second);
  options.replicas = static_cast<std::uint32_t>(request.replicas());
  options.write_quorum = static_cast<std::uint32_t>(request.write_quorum());
  if (request.quorum() == v1::QUORUM_WRITE_OPTIMIZED)
    options.quorum = stream::Quorum::write_optimized;
  if (request.quorum() == v1::QUORUM_READ_OPTIMIZED)
    options.quorum = stream::Quorum::read_optimized;
  auto create = stream::make_create_request(service, request.topic(), options);
  if (!create) throw to_failure(stream::to_status(create.error()), "quorum");
  create->partitions = request.partition_count() > 0 ? request.partition_count() : -1;
  return *std::move(create);
}

void set_partition_report(const stream::PartitionReport& one, v1::Partition& to) {
  to.set_partition(one.index);
  to.set_start_offset(one.start_offset);
  to.set_end_offset(one.end_offset);
  to.set_size_bytes(one.size_bytes);
  if (!one.status.ok()) to.set_error(to_utf8(one.status.error().message()));
  to.set_leader(one.placement.leader.value_or(-1));
  for (const stream::ReplicaInfo& replica : one.placement.replicas) {
    v1::Replica& added = *to.add_replicas();
    added.set_node(replica.node);
    added.set_in_sync(replica.in_sync);
    if (replica.lag) added.set_lag(static_cast<std::int64_t>(*replica.lag));
  }
  if (!one.move) return;
  to.set_moving(true);
  for (const std::int32_t node : one.move->adding) to.add_adding(node);
  for (const std::int32_t node : one.move->removing) to.add_removing(node);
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
  stream::CreateTopicRequest create = creation_request(call.service(), request);
  const auto created = [&call](const stream::TopicResult& result) {
    require_topic_change(result.status);
    v1::CreateTopicResponse response;
    response.set_partition_count(static_cast<std::int32_t>(result.topic->partitions.size()));
    call.reply(response);
  };
  call.audit().create_topic(std::move(create), call.then<stream::TopicResult>(created));
}

void delete_topic(Call& call) {
  const auto request = call.request<v1::DeleteTopicRequest>();
  call.find_topic(Operation::remove, request.topic());
  call.audit().delete_topic(request.topic(), reply_when_changed<v1::DeleteTopicResponse>(call));
}

void list_topics(Call& call) {
  call.request<v1::ListTopicsRequest>();
  v1::ListTopicsResponse response;
  for (const stream::TopicPtr& topic :
       stream::visible_topics(call.catalog(), auth::viewer_of(call.caller))) {
    v1::TopicSummary& added = *response.add_topics();
    added.set_name(topic->name);
    added.set_partition_count(static_cast<std::int32_t>(topic->partitions.size()));
  }
  call.reply(response);
}

void describe_topic(Call& call) {
  using Measured = std::vector<stream::MeasuredTopic>;
  const auto request = call.request<v1::DescribeTopicRequest>();
  const stream::TopicPtr topic = call.find_topic(Operation::describe, request.topic());
  const auto measured = [&call](const Measured& all) {
    const stream::Viewer viewer = auth::viewer_of(call.caller);
    const stream::TopicReport report = stream::report_topic(call.service(), all.front(), viewer);
    v1::DescribeTopicResponse response;
    response.set_replicas(static_cast<std::int32_t>(report.replicas));
    response.set_write_quorum(static_cast<std::int32_t>(report.write_quorum));
    response.set_read_quorum(static_cast<std::int32_t>(report.read_quorum));
    for (const stream::PartitionReport& one : report.partitions)
      set_partition_report(one, *response.add_partitions());
    if (const auto entries = stream::report_settings(call.catalog(), *all.front().metadata, viewer))
      for (const stream::ConfigEntry& entry : *entries)
        (*response.mutable_config())[entry.name] = to_utf8(entry.value);
    call.reply(response);
  };
  stream::measure_topics(call.service(), {topic}, stream::Reach::all,
                         call.then<Measured>(measured));
}

void alter_topic_config(Call& call) {
  const auto request = call.request<v1::AlterTopicConfigRequest>();
  call.find_topic(Operation::alter_configs, request.topic());
  stream::AlterConfigRequest alter{.topic = request.topic()};
  for (const auto& entry : request.config())
    alter.changes.push_back({entry.first, stream::ConfigOp::set, entry.second});
  for (const std::string& name : request.remove())
    alter.changes.push_back({name, stream::ConfigOp::remove});
  call.audit().alter_config(std::move(alter),
                            reply_when_changed<v1::AlterTopicConfigResponse>(call));
}

void create_partitions(Call& call) {
  const auto request = call.request<v1::CreatePartitionsRequest>();
  call.find_topic(Operation::alter, request.topic());
  call.audit().place_partitions({request.topic(), request.partition_count()},
                                reply_when_changed<v1::CreatePartitionsResponse>(call));
}

void get_servers(Call& call) {
  call.request<v1::GetServersRequest>();
  v1::GetServersResponse response;
  response.set_cluster_id(call.catalog().cluster_id());
  const auto add = [&](std::int32_t id, const std::string& address) {
    v1::Server& server = *response.add_servers();
    server.set_id(id);
    server.set_address(to_utf8(address));
  };
  if (const stream::ClusterViewPtr cluster = call.catalog().cluster()) {
    for (const stream::NodeInfo& node : cluster->nodes) {
      const auto endpoint = node.endpoints.find("grpc");
      if (node.id == cluster->self)
        add(node.id, call.context.advertised);
      else if (node.alive && endpoint != node.endpoints.end())
        add(node.id, endpoint->second);
    }
  } else {
    add(stream::single_node_id, call.context.advertised);
  }
  call.reply(response);
}

}  // namespace varve::inline v0::grpc
