// Requests by which clients discover the APIs and the topics.
#include <algorithm>

#include "auth/access_outcomes.hpp"
#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/features.hpp"
#include "kafka/handlers/support.hpp"
#include "kafka/wire/software_name.hpp"

namespace varve::inline v0::kafka {
namespace {

using MetadataEntry = wire::MetadataResponse::Entry;

bool is_software_name(std::string_view name) {
  const auto alphanumeric = [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  };
  return !name.empty() && alphanumeric(name.front()) && alphanumeric(name.back()) &&
         std::all_of(name.begin(), name.end(),
                     [&](char c) { return alphanumeric(c) || c == '-' || c == '.'; });
}

// Clients cannot use a leader that is not among the brokers of the response.
template <class Partition>
void add_leaders(const Brokers& brokers, std::vector<Partition>& to,
                 const stream::TopicMetadata& topic, std::size_t begin, std::size_t end) {
  for (std::size_t index = begin; index < end; ++index) {
    const stream::PartitionMetadata& partition = topic.partitions[index];
    const bool led = brokers.is_listed(partition.leader);
    to.push_back({.error = led ? Code::none : Code::leader_not_available,
                  .index = static_cast<std::int32_t>(index),
                  .leader = led ? partition.leader : -1,
                  .leader_epoch = partition.leader_epoch,
                  .replicas = partition.replicas,
                  .in_sync = partition.in_sync});
    for (const std::int32_t node : partition.replicas)
      if (!brokers.is_alive(node)) to.back().offline.push_back(node);
  }
}

// Whether the request names topics, and this node knows all their leaders.
bool names_served_topics(const Call& call, const Brokers& brokers,
                         const wire::MetadataRequest& request) {
  return request.topics && !request.topics->empty() &&
         std::ranges::all_of(*request.topics, [&](const auto& named) {
           const stream::TopicPtr topic =
               named.name ? call.catalog().topic(*named.name) : call.catalog().topic(named.id);
           return topic && call.allows(Operation::describe, ResourceType::topic, topic->name) &&
                  std::ranges::all_of(topic->partitions, [&](const auto& one) {
                    return brokers.is_listed(one.leader);
                  });
         });
}

void describe_topic(const Call& call, const Brokers& brokers, const wire::MetadataRequest& request,
                    const stream::TopicMetadata& topic, MetadataEntry& entry) {
  entry.name = topic.name;
  entry.id = topic.id;
  entry.internal = topic.id == offsets_topic_id;
  add_leaders(brokers, entry.partitions, topic, 0, topic.partitions.size());
  if (request.topic_operations) entry.operations = call.operations(ResourceType::topic, topic.name);
}

void describe_topic_by_id(const Call& call, const Brokers& brokers,
                          const wire::MetadataRequest& request, const wire::Uuid& id,
                          MetadataEntry& entry) {
  const stream::TopicPtr topic = find_readable_topic(call, id);
  entry.id = id;
  if (call.version() < 12) entry.name = "";  // not nullable yet
  entry.error = topic ? call.authorize(Operation::describe, ResourceType::topic, topic->name)
                      : Code::unknown_topic_id;
  if (entry.error == Code::none) describe_topic(call, brokers, request, *topic, entry);
}

void describe_topic_by_name(Call& call, const Brokers& brokers,
                            const wire::MetadataRequest& request, const std::string& name,
                            MetadataEntry& entry) {
  entry.name = name;
  entry.error = call.authorize(Operation::describe, ResourceType::topic, name);
  if (entry.error != Code::none) return;
  if (const stream::TopicPtr topic = find_readable_topic(call, name)) {
    auth::note_topic_lookup(call.service(), call.session().principal, name, Code::none);
    return describe_topic(call, brokers, request, *topic, entry);
  }

  const bool create = request.allow_creation && call.service().options().auto_create_topics;
  entry.error =
      first_error(stream::check_topic_name(name).code,
                  create ? authorize_creation(call, name) : Code::unknown_topic_or_partition);
  // A tool that only asks whether the topic exists allows no creation.
  if (entry.error != Code::none && request.allow_creation)
    auth::note_topic_lookup(call.service(), call.session().principal, name,
                            Code::unknown_topic_or_partition);
  if (entry.error != Code::none) return;
  audit_of(call).resolve_topic(
      name, call.then<stream::TopicResult>([&call, brokers, &request,
                                            &entry](const stream::TopicResult& result) {
        if (result.topic) return describe_topic(call, brokers, request, *result.topic, entry);
        const Code code = result.status.code;
        const bool temporary = coordinator_error(code) != code || stream::is_retriable(code);
        entry.error = temporary ? Code::leader_not_available : code;
      }));
}

// The names that a DescribeTopicPartitions request has yet to page through, in order.
std::set<std::string> names_to_page(const Call& call,
                                    const wire::DescribeTopicPartitionsRequest& request) {
  std::set<std::string> names;
  for (const wire::Named& topic : request.topics) names.insert(topic.name);
  if (names.empty()) {
    for (const stream::TopicPtr& topic : call.catalog().topics())
      if (call.allows(Operation::describe, ResourceType::topic, topic->name))
        names.insert(topic->name);
  }
  if (request.cursor) names.erase(names.begin(), names.lower_bound(request.cursor->topic));
  return names;
}

void withhold_topic_ids(wire::ApiVersionsResponse& response) {
  for (auto& api : response.apis) {
    if (api.key == wire::MetadataRequest::api.key) api.version_max = 9;
    if (api.key == wire::FetchRequest::api.key) api.version_max = 12;
  }
}

}  // namespace

void handle(Call& call, wire::ApiVersionsRequest& request, wire::ApiVersionsResponse& response) {
  const wire::Api& own = wire::ApiVersionsRequest::api;
  if (!own.serves(call.version())) {
    response.error = wire::code::unsupported_version;
    response.apis.push_back({own.key, own.version_min, own.version_max});
  } else if (call.version() >= 3 && (!is_software_name(request.software_name) ||
                                     !is_software_name(request.software_version))) {
    response.error = Code::invalid_request;
  } else {
    advertise_versions(response);
    if (request.software_name == wire::software_without_topic_ids) withhold_topic_ids(response);
  }
}

void handle(Call& call, wire::MetadataRequest& request, wire::MetadataResponse& response) {
  const Brokers brokers(call);
  for (const Brokers::Broker& broker : brokers.to_try())
    response.brokers.push_back({broker.id, broker.host, broker.port, broker.rack});
  if (brokers.is_cut_off() && !names_served_topics(call, brokers, request))
    call.outcome.disconnect = "";
  response.cluster_id = call.catalog().cluster_id();
  response.controller = brokers.controller();
  if (request.cluster_operations)
    response.cluster_operations = call.operations(ResourceType::cluster, auth::cluster_name);

  if (!request.topics || (call.version() == 0 && request.topics->empty())) {
    for (const stream::TopicPtr& topic : call.catalog().topics())
      if (call.allows(Operation::describe, ResourceType::topic, topic->name))
        describe_topic(call, brokers, request, *topic, response.topics.emplace_back());
    return;
  }
  Seen names;
  std::set<wire::Uuid> ids;
  response.topics.reserve(request.topics->size());
  for (const auto& topic : *request.topics) {
    if (topic.id != wire::Uuid{} || !topic.name) {
      if (ids.insert(topic.id).second)
        describe_topic_by_id(call, brokers, request, topic.id, response.topics.emplace_back());
    } else if (names.first(*topic.name)) {
      describe_topic_by_name(call, brokers, request, *topic.name, response.topics.emplace_back());
    }
  }
}

void handle(Call& call, wire::DescribeTopicPartitionsRequest& request,
            wire::DescribeTopicPartitionsResponse& response) {
  const Brokers brokers(call);
  auto remaining = static_cast<std::size_t>(std::max(request.partitions_max, 1));
  for (const std::string& name : names_to_page(call, request)) {
    if (remaining == 0) {
      response.next = {name, 0};
      return;
    }
    auto& entry = response.topics.emplace_back();
    entry.name = name;
    const stream::TopicPtr topic = find_readable_topic(call, name);
    entry.error = call.authorize(Operation::describe, ResourceType::topic, name);
    if (entry.error == Code::none && !topic)
      entry.error =
          first_error(stream::check_topic_name(name).code, Code::unknown_topic_or_partition);
    if (entry.error != Code::none) continue;

    const std::size_t count = topic->partitions.size();
    const bool resumes = request.cursor && request.cursor->topic == name;
    const auto first =
        static_cast<std::size_t>(resumes ? std::max(request.cursor->partition, 0) : 0);
    const std::size_t end = std::min(count, first + remaining);
    entry.id = topic->id;
    entry.internal = topic->id == offsets_topic_id;
    entry.operations = call.operations(ResourceType::topic, name);
    add_leaders(brokers, entry.partitions, *topic, first, end);
    remaining -= entry.partitions.size();
    if (end < count) {
      response.next = {name, static_cast<std::int32_t>(end)};
      return;
    }
  }
}

}  // namespace varve::inline v0::kafka
