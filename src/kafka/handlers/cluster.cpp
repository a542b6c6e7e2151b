// Requests about the nodes of the cluster, and about which of them hold and lead a partition.
#include <map>

#include "auth/finding_access.hpp"
#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

using Coordinator = wire::FindCoordinatorResponse::Coordinator;

Coordinator find_coordinator(const Call& call, const Brokers& brokers, std::int8_t key_type,
                             std::string key) {
  Coordinator found{.key = std::move(key)};
  if (key_type == 0 || key_type == 1) {
    const auto type = key_type == 0 ? ResourceType::group : ResourceType::transactional_id;
    found.error = call.authorize(Operation::describe, type, found.key);
  } else {
    set_status(found, {Code::invalid_request, "only groups and transactions have a coordinator"});
  }
  if (found.error != Code::none) return found;
  // During an election this node stands in, and returns NOT_COORDINATOR to the next request. After
  // a few COORDINATOR_NOT_AVAILABLE, librdkafka 2.0 stops looking and its transaction hangs.
  auto broker = brokers.find(brokers.coordinator());
  if (!broker) broker = brokers.find(brokers.self());
  if (!broker) {
    found.error = Code::coordinator_not_available;
    return found;
  }
  found.id = broker->id;
  found.host = std::move(broker->host);
  found.port = broker->port;
  return found;
}

bool has_partition(const stream::TopicPtr& topic, std::int32_t index) {
  return topic && index >= 0 && static_cast<std::size_t>(index) < topic->partitions.size();
}

std::vector<wire::Topic<std::int32_t>> partitions_without_preferred_leader(const Call& call) {
  std::vector<wire::Topic<std::int32_t>> topics;
  for (const stream::TopicPtr& topic : call.catalog().topics()) {
    std::int32_t index = 0;
    for (const stream::PartitionMetadata& partition : topic->partitions) {
      if (!partition.replicas.empty() && partition.leader != partition.replicas.front())
        partitions_of(topics, topic->name).push_back(index);
      ++index;
    }
  }
  return topics;
}

// `leaving`: how many of its replicas an earlier move removes; nullopt if the factor may change.
void reassign_partition(Call& call, const std::string& topic,
                        const wire::AlterPartitionReassignmentsRequest::Partition& partition,
                        std::optional<std::size_t> leaving, wire::PartitionOutcome& answer) {
  const auto& replicas = partition.replicas;
  const stream::TopicPtr found = call.catalog().topic(topic);
  const auto index = static_cast<std::size_t>(partition.index);
  if (!has_partition(found, partition.index)) {
    answer.error = Code::unknown_topic_or_partition;
  } else if (replicas && replicas->empty()) {
    set_status(answer,
               {Code::invalid_replica_assignment, "a partition needs at least one replica"});
  } else if (replicas && leaving &&
             replicas->size() + *leaving != found->partitions[index].replicas.size()) {
    set_status(answer, {Code::invalid_replication_factor,
                        "the request does not allow a change of the replication factor"});
  } else if (call.catalog().cluster()) {
    stream::ReassignRequest request{.partition = {topic, partition.index}};
    if (replicas) request.replicas = *replicas;
    audit_of(call).reassign(request, then_set_status(call, answer));
  } else if (!replicas) {
    answer.error = Code::no_reassignment_in_progress;
  } else if (*replicas != std::vector{stream::single_node_id}) {
    set_status(answer, {Code::invalid_replica_assignment, "the only broker has ID 1"});
  }
}

}  // namespace

void handle(Call& call, wire::FindCoordinatorRequest& request,
            wire::FindCoordinatorResponse& response) {
  const Brokers brokers(call);
  if (brokers.is_cut_off() && !brokers.is_listed(brokers.coordinator()))
    call.outcome.disconnect = "";
  for (std::string& key : request.keys)
    response.coordinators.push_back(
        find_coordinator(call, brokers, request.key_type, std::move(key)));
  if (call.version() >= 4) return;
  Coordinator found = find_coordinator(call, brokers, request.key_type, std::move(request.key));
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
  const Brokers brokers(call);
  response.cluster_id = call.catalog().cluster_id();
  response.controller = brokers.controller();
  for (const Brokers::Broker& broker : brokers.alive())
    response.brokers.push_back({broker.id, broker.host, broker.port, broker.rack});
  if (const auto cluster = call.catalog().cluster(); cluster && request.with_fenced) {
    for (const stream::NodeInfo& node : cluster->nodes) {
      if (brokers.is_listed(node.id) || node.alive) continue;
      // The listeners of a node are unknown if it has been down since this one started.
      const Brokers::Broker broker = brokers.find(node.id).value_or(Brokers::Broker{node.id});
      response.brokers.push_back({broker.id, broker.host, broker.port, broker.rack, true});
    }
  }
  if (request.operations)
    response.operations = call.operations(ResourceType::cluster, auth::cluster_name);
}

void handle(Call& call, wire::UnregisterBrokerRequest& request,
            wire::UnregisterBrokerResponse& response) {
  response.error = call.authorize_cluster(Operation::alter);
  if (response.error != Code::none) return;
  if (!call.catalog().cluster() && request.id != stream::single_node_id)
    return set_status(response, {Code::broker_id_not_registered, "the only broker has ID 1"});
  audit_of(call).remove_node(request.id, then_set_status(call, response));
}

void handle(Call& call, wire::ElectLeadersRequest& request, wire::ElectLeadersResponse& response) {
  const bool unclean = request.election_type != 0;
  response.error = call.authorize_cluster(Operation::alter);
  if (!request.topics) {
    if (unclean || response.error != Code::none) return;
    request.topics = partitions_without_preferred_leader(call);
  }
  const auto elect = [&](const std::string& name, std::int32_t index, auto& answer) {
    const stream::TopicPtr topic = call.catalog().topic(name);
    if (!has_partition(topic, index)) {
      answer.error = Code::unknown_topic_or_partition;
    } else if (!unclean) {
      call.catalog().elect_leader({name, index}, then_set_status(call, answer));
    } else if (topic->partitions[static_cast<std::size_t>(index)].leader >= 0) {
      answer.error = Code::election_not_needed;
    } else {
      set_status(answer, {wire::code::eligible_leaders_not_available,
                          "there are no unclean elections; see 'varve node recover --help'"});
    }
  };
  for_each_partition(
      *request.topics, response.topics, [&](const auto&) { return response.error; }, elect);
}

void handle(Call& call, wire::AlterPartitionReassignmentsRequest& request,
            wire::AlterPartitionReassignmentsResponse& response) {
  response.error = call.authorize_cluster(Operation::alter);
  response.allow_factor_change = request.allow_factor_change;
  std::map<stream::TopicPartition, std::size_t> removing;
  if (response.error == Code::none && !request.allow_factor_change) {
    for (const stream::Reassignment& move : call.catalog().reassignments())
      removing[move.partition] = move.removing.size();
  }
  for_each_partition(
      request.topics, response.topics, [&](const auto&) { return response.error; },
      [&](const std::string& topic, const auto& partition, wire::PartitionOutcome& answer) {
        std::optional<std::size_t> leaving;
        if (!request.allow_factor_change) {
          const auto move = removing.find({topic, partition.index});
          leaving = move != removing.end() ? move->second : 0;
        }
        reassign_partition(call, topic, partition, leaving, answer);
      });
}

void handle(Call& call, wire::ListPartitionReassignmentsRequest& request,
            wire::ListPartitionReassignmentsResponse& response) {
  response.error = call.authorize_cluster(Operation::describe);
  if (response.error != Code::none) return;
  std::set<std::pair<std::string_view, std::int32_t>> wanted;
  if (request.topics) {
    for (const auto& topic : *request.topics)
      for (const std::int32_t index : topic.partitions) wanted.emplace(topic.name, index);
  }
  for (const stream::Reassignment& move : call.catalog().reassignments()) {
    const stream::TopicPartition& id = move.partition;
    if (request.topics && !wanted.contains({id.topic, id.partition})) continue;
    if (!auth::may_name_topic(call, id.topic)) continue;
    partitions_of(response.topics, id.topic)
        .push_back({id.partition, move.replicas, move.adding, move.removing});
  }
}

}  // namespace varve::inline v0::kafka
