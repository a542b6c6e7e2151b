// Requests about the cluster. Its one broker is the controller and every coordinator and leader.
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

using Coordinator = wire::FindCoordinatorResponse::Coordinator;

Coordinator find_coordinator(const Call& call, std::int8_t key_type, std::string key) {
  Coordinator found{.key = std::move(key)};
  if (key_type == 0 || key_type == 1) {
    const auto type = key_type == 0 ? ResourceType::group : ResourceType::transactional_id;
    found.error = call.authorize(Operation::describe, type, found.key);
  } else {
    set_status(found, {Code::invalid_request, "only groups and transactions have a coordinator"});
  }
  if (found.error != Code::none) return found;
  found.id = stream::single_node_id;
  found.host = call.session().advertised_host;
  found.port = call.session().advertised_port;
  return found;
}

bool partition_exists(const Call& call, const std::string& name, std::int32_t index) {
  const stream::TopicPtr topic = call.service().topic(name);
  return topic && index >= 0 && static_cast<std::size_t>(index) < topic->partitions.size();
}

}  // namespace

void handle(Call& call, wire::FindCoordinatorRequest& request,
            wire::FindCoordinatorResponse& response) {
  for (std::string& key : request.keys)
    response.coordinators.push_back(find_coordinator(call, request.key_type, std::move(key)));
  if (call.version() >= 4) return;
  Coordinator found = find_coordinator(call, request.key_type, std::move(request.key));
  response.error = found.error;
  response.message = std::move(found.message);
  response.id = found.id;
  response.host = std::move(found.host);
  response.port = found.port;
}

void handle(Call& call, wire::DescribeClusterRequest& request,
            wire::DescribeClusterResponse& response) {
  if (request.endpoint_type != response.endpoint_type)
    return set_status(response,
                      {wire::code::mismatched_endpoint_type, "this is a broker endpoint"});
  const Session& session = call.session();
  response.cluster_id = call.service().cluster_id();
  response.controller = stream::single_node_id;
  response.brokers.push_back(
      {stream::single_node_id, session.advertised_host, session.advertised_port});
  if (request.operations)
    response.operations = call.operations(ResourceType::cluster, auth::cluster_name);
}

void handle(Call& call, wire::ElectLeadersRequest& request, wire::ElectLeadersResponse& response) {
  response.error = call.authorize_cluster(Operation::alter);
  if (!request.topics) return;  // all partitions that need an election: none
  for_each_partition(
      *request.topics, response.topics, [&](const auto&) { return response.error; },
      [&](const std::string& topic, std::int32_t index, wire::PartitionOutcome& answer) {
        answer.error = partition_exists(call, topic, index) ? wire::code::election_not_needed
                                                            : Code::unknown_topic_or_partition;
      });
}

void handle(Call& call, wire::AlterPartitionReassignmentsRequest& request,
            wire::AlterPartitionReassignmentsResponse& response) {
  response.error = call.authorize_cluster(Operation::alter);
  for_each_partition(
      request.topics, response.topics, [&](const auto&) { return response.error; },
      [&](const std::string& topic, const auto& partition, wire::PartitionOutcome& answer) {
        if (!partition_exists(call, topic, partition.index)) {
          answer.error = Code::unknown_topic_or_partition;
        } else if (!partition.replicas) {
          answer.error = wire::code::no_reassignment_in_progress;
        } else if (*partition.replicas != std::vector{stream::single_node_id}) {
          set_status(answer, {wire::code::invalid_replica_assignment, "the only broker has ID 1"});
        }
      });
}

void handle(Call& call, wire::ListPartitionReassignmentsRequest& /*request*/,
            wire::ListPartitionReassignmentsResponse& response) {
  response.error = call.authorize_cluster(Operation::describe);  // none is ever in progress
}

}  // namespace varve::inline v0::kafka
