// Requests that create, grow and delete topics.
#include <map>

#include <fmt/format.h>

#include "auth/access_outcomes.hpp"
#include "kafka/handlers/one_copy.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

// Each answer lists all settings of its topic, so it is far larger than its request.
constexpr std::size_t created_topics_max = 10'000;

using NewTopic = wire::CreateTopicsRequest::Entry;
using wire::CreatedTopic;

// As in Kafka, a topic that a request names twice gets one answer, which is an error.
template <class Entry, class Answer, class Visit>
void for_each_distinct_topic(std::vector<Entry>& entries, std::vector<Answer>& answers,
                             Visit visit) {
  std::map<std::string_view, int> mentions;
  for (const Entry& entry : entries) ++mentions[entry.name];
  answers.reserve(mentions.size());
  for (Entry& entry : entries) {
    const int count = std::exchange(mentions[entry.name], 0);
    if (count == 0) continue;
    Answer& answer = answers.emplace_back();
    answer.name = entry.name;
    if (count == 1) {
      visit(entry, answer);
    } else {
      set_status(answer, {Code::invalid_request, "the request names this topic more than once"});
    }
  }
}

// A cluster checks the nodes itself.
template <class Assignment>
stream::Status check_brokers(const Call& call, const std::vector<Assignment>& assignments) {
  if (call.catalog().cluster()) return {};
  for (const Assignment& assignment : assignments)
    if (assignment.brokers != std::vector{stream::single_node_id})
      return {Code::invalid_replica_assignment, "the only broker has ID 1"};
  return {};
}

stream::Status check_replicas(const Call& call, const NewTopic& topic) {
  if (topic.assignments.empty()) {
    if (call.catalog().cluster()) return {};
    const int most = call.context().options.limits.replication_factor_max;
    if (topic.replicas == -1 || (topic.replicas >= 1 && topic.replicas <= most)) return {};
    return {Code::invalid_replication_factor,
            fmt::format("the replication factor is {}, but this broker is not part of a cluster "
                        "and keeps one copy; start a cluster, use 1, or raise the broker's "
                        "kafka.replication_factor_max to accept one copy instead",
                        topic.replicas)};
  }
  if (topic.partitions != -1 || topic.replicas != -1)
    return {Code::invalid_request,
            "with an assignment, the partition count and the replication factor must be -1"};
  std::set<std::int32_t> indexes;
  for (const auto& assignment : topic.assignments) indexes.insert(assignment.index);
  if (indexes.size() != topic.assignments.size() || *indexes.begin() != 0 ||
      static_cast<std::size_t>(*indexes.rbegin()) != indexes.size() - 1)
    return {Code::invalid_replica_assignment, "partitions must be numbered from 0 without gaps"};
  return check_brokers(call, topic.assignments);
}

void set_created(const Call& call, CreatedTopic& answer, stream::TopicResult result) {
  set_status(answer, std::move(result.status));
  if (!result.topic) return;
  answer.id = result.topic->id;
  answer.partitions = static_cast<std::int32_t>(result.topic->partitions.size());
  if (answer.partitions > 0)
    answer.replicas = static_cast<std::int16_t>(result.topic->partitions.front().replicas.size());
  if (call.version() < 5 ||
      !call.allows(Operation::describe_configs, ResourceType::topic, answer.name))
    return;
  for (stream::ConfigEntry& entry : call.catalog().describe_config(*result.topic))
    answer.configs.push_back({std::move(entry.name), std::move(entry.value), entry.read_only,
                              static_cast<std::int8_t>(entry.source)});
}

// Tools such as Kafka Connect retry these refusals, and then show only a timeout.
void note_creation(const Call& call, const std::string& topic, const stream::Status& status) {
  stream::Outcomes* const outcomes = call.service().outcomes();
  if (outcomes == nullptr) return;
  const bool is_refused =
      status.code == Code::invalid_replication_factor || status.code == Code::invalid_config;
  const auth::Principal& client = call.session().principal;
  outcomes->note_client("requests to create a topic", {topic.substr(0, 255)},
                        auth::key_of_caller(client.host, client.name),
                        is_refused ? "the reply: " + status.message : "");
}

void create_topic(Call& call, NewTopic& topic, bool validate_only, CreatedTopic& answer) {
  answer.error = authorize_creation(call, topic.name);
  if (answer.error != Code::none) return;
  if (stream::Status refusal = check_replicas(call, topic); !refusal.ok()) {
    note_creation(call, topic.name, refusal);
    return set_status(answer, std::move(refusal));
  }
  stream::CreateTopicRequest create{.name = topic.name,
                                    .partitions = topic.partitions,
                                    .validate_only = validate_only,
                                    .replicas = topic.replicas};
  if (!call.catalog().cluster()) create.replicas = -1;  // check_replicas() has allowed one copy
  if (!topic.assignments.empty())
    create.partitions = static_cast<std::int32_t>(topic.assignments.size());
  create.assignments.resize(topic.assignments.size());
  for (auto& assignment : topic.assignments)
    create.assignments[static_cast<std::size_t>(assignment.index)] = std::move(assignment.brokers);
  for (wire::Setting& setting : topic.configs) {
    if (!setting.value)
      return set_status(answer, {Code::invalid_config, setting.name + " has no value"});
    create.config[setting.name] = fitted_to_one_copy(call, setting.name, *std::move(setting.value));
  }
  audit_of(call).create_topic(std::move(create),
                              call.then<stream::TopicResult>([&call, &answer](auto result) {
                                note_creation(call, answer.name, result.status);
                                set_created(call, answer, std::move(result));
                              }));
}

void delete_topic(Call& call, wire::DeletedTopic& answer) {
  const bool by_id = answer.id != wire::Uuid{};
  if (by_id == answer.name.has_value())
    return set_status(answer, {Code::invalid_request, "give either a topic name or a topic ID"});
  const stream::TopicPtr topic =
      by_id ? call.catalog().topic(answer.id) : call.catalog().topic(*answer.name);
  if (by_id && !topic) return set_status(answer, {Code::unknown_topic_id});
  const std::string name = by_id ? topic->name : *answer.name;
  answer.error = call.authorize(Operation::remove, ResourceType::topic, name);
  if (answer.error != Code::none) return;
  answer.name = name;
  if (topic) answer.id = topic->id;
  audit_of(call).delete_topic(name, then_set_status(call, answer));
}

stream::Status check_new_partitions(const Call& call,
                                    const wire::CreatePartitionsRequest::Entry& entry) {
  const stream::TopicPtr topic = call.catalog().topic(entry.name);
  if (!entry.assignments || !topic) return {};
  const std::int64_t added = entry.count - static_cast<std::int64_t>(topic->partitions.size());
  if (added > 0 && added != static_cast<std::int64_t>(entry.assignments->size()))
    return {Code::invalid_replica_assignment, "give one assignment for each new partition"};
  return check_brokers(call, *entry.assignments);
}

}  // namespace

void handle(Call& call, wire::CreateTopicsRequest& request, wire::CreateTopicsResponse& response) {
  for_each_distinct_topic(request.topics, response.topics, [&](NewTopic& topic, auto& answer) {
    if (request.topics.size() <= created_topics_max)
      return create_topic(call, topic, request.validate_only, answer);
    set_status(answer, {Code::policy_violation, "create at most 10,000 topics per request"});
  });
}

void handle(Call& call, wire::DeleteTopicsRequest& request, wire::DeleteTopicsResponse& response) {
  for (std::string& name : request.names) response.topics.push_back({.name = std::move(name)});
  for (auto& topic : request.topics) response.topics.push_back({std::move(topic.name), topic.id});
  for (auto& answer : response.topics) delete_topic(call, answer);
}

void handle(Call& call, wire::CreatePartitionsRequest& request,
            wire::CreatePartitionsResponse& response) {
  for_each_distinct_topic(request.topics, response.topics, [&](const auto& topic, auto& answer) {
    answer.error = call.authorize(Operation::alter, ResourceType::topic, topic.name);
    if (answer.error == Code::none) set_status(answer, check_new_partitions(call, topic));
    if (answer.error != Code::none) return;
    stream::PlacePartitionsRequest place{topic.name, topic.count, {}, request.validate_only};
    if (topic.assignments)
      for (const auto& one : *topic.assignments) place.assignments.push_back(one.brokers);
    audit_of(call).place_partitions(place, then_set_status(call, answer));
  });
}

}  // namespace varve::inline v0::kafka
