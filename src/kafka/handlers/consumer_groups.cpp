// Requests of the consumer group protocol (KIP-848).
#include <algorithm>

#include "kafka/handlers/support.hpp"
#include "kafka/handlers/topic_pattern.hpp"
#include "stream/share/group_settings.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::kafka {
namespace {

using ConsumerGroupAnswer = wire::ConsumerGroupDescribeResponse;

// Clients with the same text may describe the same topics.
std::string pattern_viewer(const Call& call) {
  const auto& access = call.context().options.security.access;
  const auth::Principal& principal = call.session().principal;
  return access && access->enforces_acls() ? principal.host + " " + principal.to_text() : "";
}

// Its copies refer to the same call.
struct ConsumerHeartbeatCall {
  Call& call;
  wire::ConsumerGroupHeartbeatRequest& request;
  wire::ConsumerGroupHeartbeatResponse& response;

  void start() const {
    if (!request.pattern) return send(std::nullopt);
    if (request.pattern->empty()) return send(stream::ConsumerPattern());
    auto done = call.then<MatchedTopics>(
        [*this](MatchedTopics matched) { send_matches(std::move(matched)); });
    call.context().matcher->run(
        [&catalog = call.catalog(), expression = *request.pattern, done = std::move(done)] {
          MatchedTopics matched{{Code::coordinator_not_available}};  // if memory runs out
          (void)detail::guarded([&] { matched = match_topics(expression, catalog); });
          done(std::move(matched));
        });
  }

  void send_matches(MatchedTopics matched) const {
    if (!matched.status.ok()) return set_status(response, std::move(matched.status));
    std::erase_if(matched.names, [this](const std::string& topic) {
      return !call.allows(Operation::describe, ResourceType::topic, topic);
    });
    send(stream::ConsumerPattern{*request.pattern, pattern_viewer(call), std::move(matched.names)});
  }

  void send(std::optional<stream::ConsumerPattern> pattern) const {
    const stream::GroupLimits& limits = call.service().options().groups;
    stream::GroupSettings settings;
    settings.consumer_session_timeout = limits.consumer_session_timeout;
    settings.consumer_heartbeat_interval = limits.consumer_heartbeat_interval;
    settings = stream::group_settings(call.catalog(), request.group, settings);
    stream::ConsumerHeartbeat heartbeat{
        .member = {request.group, request.epoch, request.member, request.instance},
        .topics = request.topics,
        .pattern = std::move(pattern),
        .assignor = request.assignor,
        .rack = request.rack,
        .client_id = call.header().client_id.value_or(""),
        .client_host = "/" + call.session().principal.host,
        .session_timeout = settings.consumer_session_timeout,
        .interval = settings.consumer_heartbeat_interval};
    if (request.rebalance_timeout_ms != -1)
      heartbeat.rebalance_timeout = stream::Millis(request.rebalance_timeout_ms);
    if (request.owned) {
      stream::ConsumerTopics& owned = heartbeat.owned.emplace();
      for (const auto& topic : *request.owned) owned.push_back({topic.id, topic.partitions});
    }
    call.send(std::move(heartbeat),
              [*this](stream::ConsumerHeartbeatResult result) { finish(std::move(result)); });
  }

  void finish(stream::ConsumerHeartbeatResult result) const {
    if (result.stale_pattern) {
      request.pattern = std::move(result.stale_pattern);
      return start();
    }
    set_status(response, {coordinator_error(result.status.code), result.status.message});
    if (response.error != Code::none) return;
    response.member = std::move(result.member_id);
    response.epoch = result.epoch;
    response.interval_ms =
        static_cast<std::int32_t>(std::min<std::int64_t>(result.interval.count(), INT32_MAX));
    if (!result.assignment) return;
    auto& topics = response.assignment.emplace().topics;
    for (stream::ConsumerTopic& topic : *result.assignment)
      topics.push_back({topic.id, std::move(topic.partitions)});
  }
};

void describe_consumer_group(const Call& call, stream::ConsumerGroupDescription& group,
                             ConsumerGroupAnswer::Group& answer) {
  set_status(answer, {coordinator_error(group.status.code), group.status.message});
  if (answer.error != Code::none) return;
  std::set<std::string_view> names;
  const auto assignment = [&names](stream::ConsumerTopics& topics) {
    ConsumerGroupAnswer::Assignment converted;
    for (stream::ConsumerTopic& topic : topics) {
      names.insert(topic.name);
      converted.topics.push_back({topic.id, topic.name, std::move(topic.partitions)});
    }
    return converted;
  };
  using Member = ConsumerGroupAnswer::Member;
  std::vector<Member> members;
  members.reserve(group.members.size());
  for (stream::ConsumerDescription& one : group.members) {
    members.push_back({std::move(one.member_id), std::move(one.instance_id), std::move(one.rack),
                       one.epoch, std::move(one.client_id), std::move(one.client_host),
                       std::move(one.topics), std::move(one.pattern), assignment(one.assignment),
                       assignment(one.target),
                       one.is_classic ? Member::classic : Member::consumer});
  }
  for (const std::string_view name : names) {
    if (const Code denied = authorize_topic(call, Operation::describe, name); denied != Code::none)
      return set_status(answer, {denied, "this needs Describe on each topic of the group"});
  }
  answer.state = to_text(group.state, stream::GroupType::consumer);
  answer.epoch = group.epoch;
  answer.assignment_epoch = group.assignment_epoch;
  answer.assignor = std::move(group.assignor);
  answer.members = std::move(members);
}

}  // namespace

void handle(Call& call, wire::ConsumerGroupHeartbeatRequest& request,
            wire::ConsumerGroupHeartbeatResponse& response) {
  response.error = authorize_group(call, Operation::read, request.group);
  if (response.error != Code::none) return;
  if (request.topics) {
    for (const std::string& topic : *request.topics) {
      response.error = call.authorize(Operation::describe, ResourceType::topic, topic);
      if (response.error != Code::none) return;
    }
  }
  if (call.version() >= 1 && request.member.empty())
    return set_status(response, {Code::invalid_request, "the member id must not be empty"});
  if (request.epoch < 0) request.pattern.reset();  // a bad one must not keep a member from leaving
  ConsumerHeartbeatCall{call, request, response}.start();
}

void handle(Call& call, wire::ConsumerGroupDescribeRequest& request,
            wire::ConsumerGroupDescribeResponse& response) {
  Seen seen;
  for (const std::string& id : request.groups)
    if (seen.first(id)) response.groups.emplace_back().id = id;
  for (auto& answer : response.groups) {
    answer.error = authorize_group(call, Operation::describe, answer.id);
    if (answer.error != Code::none) continue;
    if (request.operations) answer.operations = call.operations(ResourceType::group, answer.id);
    call.send(stream::DescribeConsumerGroup{answer.id},
              [&call, &answer](stream::ConsumerGroupDescription group) {
                describe_consumer_group(call, group, answer);
              });
  }
}

}  // namespace varve::inline v0::kafka
