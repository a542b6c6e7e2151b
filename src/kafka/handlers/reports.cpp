// VarveTopics, VarveGroups, VarveResetPlan and VarveReset.
#include <map>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "auth/report_access.hpp"
#include "kafka/handlers/support.hpp"
#include "stream/admin/group_report.hpp"
#include "stream/admin/offset_reset.hpp"
#include "stream/admin/topic_report.hpp"

namespace varve::inline v0::kafka {
namespace {

using MeasuredTopics = std::vector<stream::MeasuredTopic>;
using MeasuredGroups = std::vector<stream::MeasuredGroup>;

stream::Reach reach_of(const auto& request) {
  return request.awaits_leaders ? stream::Reach::all : stream::Reach::led;
}

// Authorizes first, so that a denial does not reveal whether the topic exists.
stream::TopicResult find_reported_topic(const Call& call, Operation operation,
                                        const std::string& name) {
  if (const Code denied = call.authorize(operation, ResourceType::topic, name);
      denied != Code::none)
    return {{denied}};
  if (stream::TopicPtr topic = call.catalog().topic(name)) return {{}, std::move(topic)};
  return {{first_error(stream::check_topic_name(name).code, Code::unknown_topic_or_partition)}};
}

wire::VarveTopicsResponse::Partition to_wire_partition(const stream::PartitionReport& one) {
  wire::VarveTopicsResponse::Partition answer{.index = one.index,
                                              .leader = one.placement.leader.value_or(-1),
                                              .moving = one.move.has_value(),
                                              .start_offset = one.start_offset,
                                              .end_offset = one.end_offset,
                                              .held_back = one.held_back,
                                              .archived_bytes = one.archived_bytes};
  set_status(answer, one.status);
  for (const stream::ReplicaInfo& replica : one.placement.replicas) {
    answer.replicas.push_back(replica.node);
    if (replica.in_sync) answer.in_sync.push_back(replica.node);
    answer.lags.push_back(replica.lag ? static_cast<wire::Int64>(*replica.lag) : -1);
  }
  if (one.move) {
    answer.adding = one.move->adding;
    answer.removing = one.move->removing;
  }
  return answer;
}

void set_topic_report(const Call& call, const wire::VarveTopicsRequest& request,
                      const stream::MeasuredTopic& measured,
                      wire::VarveTopicsResponse::Entry& answer) {
  const stream::Viewer viewer = auth::viewer_of(call);
  const stream::TopicReport topic = stream::report_topic(call.service(), measured, viewer);
  answer.partition_count = static_cast<wire::Int32>(topic.partitions.size());
  answer.replicas = static_cast<wire::Int32>(topic.replicas);
  answer.write_quorum = static_cast<wire::Int32>(topic.write_quorum);
  answer.read_quorum = static_cast<wire::Int32>(topic.read_quorum);
  answer.archived_bytes = topic.archived_bytes.shown().value_or(-1);
  if (request.with_partitions)
    for (const stream::PartitionReport& one : topic.partitions)
      answer.partitions.push_back(to_wire_partition(one));
  if (!request.with_configs) return;
  const auto settings = stream::report_settings(call.catalog(), *measured.metadata, viewer);
  if (!settings) return;
  auto& configs = answer.configs.emplace();
  for (const stream::ConfigEntry& one : *settings)
    configs.push_back(
        {one.name, one.value, one.source == stream::ConfigSource::topic, one.default_value});
}

wire::VarveGroupsResponse::Group to_wire_group(const stream::GroupReport& group) {
  return {.name = group.name,
          .state = std::string(stream::to_text(group.state)),
          .is_share = group.is_share,
          .idle_ms = group.idle_ms};
}

void add_group_details(const stream::GroupReport& group, wire::VarveGroupsResponse::Group& answer) {
  std::map<stream::TopicPartition, std::string> owners;
  for (const stream::MemberReport& one : group.members) {
    answer.members.push_back(
        {one.id, one.instance_id, one.client_id, one.host, one.partitions.shown().value_or(-1)});
    if (group.is_share) continue;
    for (const stream::TopicPartition& id : one.assignment) owners[id] = one.id;
  }
  for (const stream::PartitionLag& one : group.partitions) {
    answer.partitions.push_back({one.partition.topic, one.partition.partition, one.committed,
                                 one.high_watermark, one.lag, one.held_back});
    if (const auto owner = owners.find(one.partition); owner != owners.end())
      answer.partitions.back().member = owner->second;
  }
}

void add_group_reports(Call& call, const wire::VarveGroupsRequest& request,
                       const std::vector<std::string>& names, wire::VarveGroupsResponse& response) {
  const auto measured = [&call, &request, &response](MeasuredGroups groups) {
    for (stream::MeasuredGroup& one : groups) {
      const stream::GroupReport group = stream::report_group(std::move(one), auth::viewer_of(call));
      response.error = first_error(response.error, coordinator_error(group.error));
      if (group.error != Code::none || group.state == stream::GroupState::dead) continue;
      auto& answer = response.groups.emplace_back(to_wire_group(group));
      answer.member_count = static_cast<wire::Int32>(group.members.size());
      answer.lag = group.lag.shown().value_or(-1);
      answer.held_back = group.held_back;
      answer.partitions_offline = group.partitions_offline;
      answer.has_hidden_topics = group.has_hidden_topics;
      if (request.name) add_group_details(group, answer);
    }
    if (request.name && response.groups.empty())
      response.error = first_error(response.error, Code::group_id_not_found);
  };
  stream::measure_groups(*call.context().routed, names, reach_of(request),
                         call.then<MeasuredGroups>(measured));
}

void list_visible_groups(Call& call, const wire::VarveGroupsRequest& request,
                         const std::shared_ptr<stream::VisibleGroups>& found,
                         wire::VarveGroupsResponse& response) {
  using Page = stream::Listing<stream::GroupDescription>;
  if (const auto& wanted = found->wanted()) {
    const auto listed = [&call, &request, found, &response](Page page) {
      response.error = coordinator_error(page.error);
      if (response.error != Code::none) return;
      found->add(std::move(page.items), auth::viewer_of(call));
      list_visible_groups(call, request, found, response);
    };
    return call.context().routed->send(*wanted, call.then<Page>(listed));
  }
  if (const auto& rest = found->rest()) response.next = rest->from;
  std::vector<std::string> names;
  for (const stream::GroupDescription& one : found->groups()) {
    if (request.with_lag)
      names.push_back(one.group);
    else
      response.groups.push_back(to_wire_group(stream::report_group({one}, auth::viewer_of(call))));
  }
  add_group_reports(call, request, names, response);
}

stream::Status topic_refusal(Code code, const std::string& topic) {
  const char* const cause = code == wire::code::topic_authorization_failed
                                ? "Topic authorization failed"
                                : "it does not exist";
  return {code, fmt::format("cannot use topic '{}': {}", topic, cause)};
}

void plan_reset_in(Call& call, const wire::VarveResetPlanRequest& request,
                   const std::vector<std::string>& topics, wire::VarveResetPlanResponse& response) {
  std::vector<stream::TopicPartition> ids;
  for (const std::string& name : std::set(topics.begin(), topics.end())) {
    const stream::TopicResult found = find_reported_topic(call, Operation::describe, name);
    if (!found.topic) return set_status(response, topic_refusal(found.status.code, name));
    const auto count = static_cast<std::int32_t>(found.topic->partitions.size());
    if (request.partition >= count)
      return set_status(response, {Code::invalid_partitions,
                                   fmt::format("topic '{}' has partitions 0 to {}, and no {}", name,
                                               count - 1, request.partition)});
    for (std::int32_t index = 0; index < count; ++index)
      if (request.partition < 0 || request.partition == index) ids.push_back({name, index});
  }
  const auto planned = [&response](const stream::GroupReset& reset) {
    if (reset.error != Code::none) return set_status(response, {coordinator_error(reset.error)});
    if (!reset.refusal.ok()) return set_status(response, reset.refusal);
    response.has_members = reset.has_members;
    for (const stream::PartitionReset& one : reset.partitions)
      response.partitions.push_back({one.partition.topic, one.partition.partition, one.offset,
                                     one.committed, one.start, one.end});
  };
  stream::plan_group_reset(*call.context().routed, request.group, std::move(ids),
                           {static_cast<stream::ResetTarget::Kind>(request.target), request.value},
                           call.then<stream::GroupReset>(planned));
}

}  // namespace

void handle(Call& call, wire::VarveTopicsRequest& request, wire::VarveTopicsResponse& response) {
  std::vector<stream::TopicPtr> topics;
  if (request.names) {
    Seen seen;
    for (const std::string& name : *request.names) {
      if (!seen.first(name)) continue;
      stream::TopicResult found = find_reported_topic(call, Operation::describe, name);
      response.topics.push_back({name, found.status.code});
      if (found.topic) topics.push_back(std::move(found.topic));
    }
  } else {
    topics = stream::visible_topics(call.catalog(), auth::viewer_of(call));
    for (const stream::TopicPtr& topic : topics) response.topics.push_back({topic->name});
  }
  const auto measured = [&call, &request, &response](const MeasuredTopics& all) {
    auto next = all.begin();
    for (auto& answer : response.topics)
      if (answer.error == Code::none) set_topic_report(call, request, *next++, answer);
  };
  stream::measure_topics(*call.context().routed, std::move(topics),
                         request.with_partitions ? reach_of(request) : stream::Reach::none,
                         call.then<MeasuredTopics>(measured));
}

void handle(Call& call, wire::VarveGroupsRequest& request, wire::VarveGroupsResponse& response) {
  if (const auto& name = request.name) {
    response.error = authorize_group(call, Operation::describe, *name);
    if (response.error == Code::none) add_group_reports(call, request, {*name}, response);
    return;
  }
  // One less than a page, which then tells whether there are more.
  const std::size_t limit = request.with_lag ? 100 : stream::ListGroupPage::size - 1;
  list_visible_groups(
      call, request,
      std::make_shared<stream::VisibleGroups>(stream::ListGroupPage{request.from}, limit),
      response);
}

void handle(Call& call, wire::VarveResetPlanRequest& request,
            wire::VarveResetPlanResponse& response) {
  using Target = wire::VarveResetPlanRequest::Target;
  if (request.target < Target::earliest || request.target > Target::before_end)
    return set_status(response, {Code::invalid_request, "the kind of target is unknown"});
  response.error = authorize_group(call, Operation::describe, request.group);
  if (response.error != Code::none) return;
  if (!request.topics.empty()) return plan_reset_in(call, request, request.topics, response);
  const auto measured = [&call, &request, &response](MeasuredGroups found) {
    const auto group = stream::report_group(std::move(found.front()), auth::viewer_of(call));
    if (group.error != Code::none) return set_status(response, {coordinator_error(group.error)});
    if (group.partitions.empty())
      return set_status(response, {Code::invalid_request, group.why_no_topics()});
    plan_reset_in(call, request, group.topics(), response);
  };
  stream::measure_groups(*call.context().routed, {request.group}, stream::Reach::none,
                         call.then<MeasuredGroups>(measured));
}

void handle(Call& call, wire::VarveResetRequest& request, wire::VarveResetResponse& response) {
  response.error = authorize_group(call, Operation::read, request.group);
  if (response.error != Code::none) return;
  // All are checked here, because the broker commits the valid ones of a request.
  std::vector<stream::CommittedOffset> offsets;
  for (const wire::ResetPartition& one : request.partitions) {
    const stream::TopicResult found = find_reported_topic(call, Operation::read, one.topic);
    if (!found.topic) return set_status(response, topic_refusal(found.status.code, one.topic));
    if (one.index < 0 || one.index >= std::ssize(found.topic->partitions) || one.offset < 0)
      return set_status(response, {Code::invalid_request, "a partition or offset is out of range"});
    offsets.push_back({{one.topic, one.index}, one.offset});
  }
  if (offsets.empty()) return;
  const auto committed = [&response](const stream::ItemErrors& result) {
    Code code = result.error;
    for (const Code item : result.items) code = first_error(code, item);
    response.error = coordinator_error(code);
  };
  const auto described = [&call, &response, offsets = std::move(offsets),
                          committed](const stream::GroupDescription& group) {
    response.error = coordinator_error(group.error);
    if (response.error != Code::none) return;
    audit_of(call, *call.context().routed)
        .reset_group(group.group, stream::type_to_reset(call.catalog(), group), offsets,
                     call.then<stream::ItemErrors>(committed));
  };
  call.context().routed->send(stream::DescribeGroup{request.group},
                              call.then<stream::GroupDescription>(described));
}

}  // namespace varve::inline v0::kafka
