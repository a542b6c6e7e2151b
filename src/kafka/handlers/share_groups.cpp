// The membership and the administration of share groups.
#include <algorithm>

#include "kafka/handlers/support.hpp"
#include "stream/admin/group_lag.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::kafka {
namespace {

using ShareLags = stream::Listing<stream::PartitionLag>;
using ShareOffsetsAnswer = wire::DescribeShareGroupOffsetsResponse::Group;

// Returns whether it is success.
bool set_share_status(auto& answer, const stream::Status& status) {
  set_status(answer, {coordinator_error(status.code), status.message});
  return status.ok();
}

wire::Uuid share_topic_id(const Call& call, const std::string& name, Code refused) {
  const stream::TopicPtr topic = refused == Code::none ? call.catalog().topic(name) : nullptr;
  return topic ? topic->id : wire::Uuid();
}

void set_share_group(const Call& call, stream::ShareGroupDescription group,
                     wire::ShareGroupDescribeResponse::Group& answer) {
  if (!set_share_status(answer, group.status)) return;
  for (stream::ShareMember& member : group.members) {
    answer.members.push_back({std::move(member.id), std::move(member.rack), member.epoch,
                              std::move(member.client_id), std::move(member.client_host),
                              std::move(member.topics)});
    for (stream::SharedTopic& topic : member.assignment) {
      answer.error = authorize_topic(call, Operation::describe, topic.name);
      if (answer.error != Code::none) return answer.members.clear();
      answer.members.back().assignment.topics.push_back(
          {topic.id, std::move(topic.name), std::move(topic.partitions)});
    }
  }
  answer.state = answer.members.empty() ? "Empty" : "Stable";
  answer.epoch = answer.assignment_epoch = group.epoch;
  answer.assignor = "simple";
}

std::vector<wire::Topic<std::int32_t>> visible_shares(const Call& call, const ShareLags& lags) {
  std::vector<wire::Topic<std::int32_t>> topics;
  for (const stream::PartitionLag& one : lags.items)
    if (call.allows(Operation::describe, ResourceType::topic, one.partition.topic))
      partitions_of(topics, one.partition.topic).push_back(one.partition.partition);
  return topics;
}

void set_share_offsets(Call& call, const ShareLags& lags,
                       const std::vector<wire::Topic<std::int32_t>>& topics,
                       ShareOffsetsAnswer& answer) {
  answer.topics.reserve(topics.size());
  for (const auto& [name, indexes] : topics) {
    const Code refused = authorize_topic(call, Operation::describe, name);
    answer.topics.push_back({name, share_topic_id(call, name, refused)});
    auto& partitions = answer.topics.back().partitions;
    partitions.reserve(indexes.size());
    for (const std::int32_t index : indexes) {
      partitions.push_back({.index = index, .error = refused});
      if (refused != Code::none) continue;
      const stream::TopicPartition id{name, index};
      const auto found =
          std::ranges::lower_bound(lags.items, id, {}, &stream::PartitionLag::partition);
      if (found == lags.items.end() || found->partition != id) continue;
      partitions.back().start_offset = found->committed;
      if (found->high_watermark >= 0) partitions.back().lag = found->lag;
    }
  }
}

// The continuation that copies the reply's items to `errors`.
auto set_share_errors(auto& response, std::vector<Code*> errors) {
  return [&response, errors = std::move(errors)](const stream::ItemErrors& result) {
    if (!set_share_status(response, {result.error})) return response.topics.clear();
    for (std::size_t i = 0; i < errors.size(); ++i) *errors[i] = result.items.at(i);
  };
}

}  // namespace

void handle(Call& call, wire::ShareGroupHeartbeatRequest& request,
            wire::ShareGroupHeartbeatResponse& response) {
  response.error = authorize_group(call, Operation::read, request.group);
  for (const std::string& topic : request.topics.value_or(std::vector<std::string>()))
    if (response.error == Code::none)
      response.error = call.authorize(Operation::describe, ResourceType::topic, topic);
  if (response.error != Code::none) return;
  const stream::GroupSettings settings = stream::group_settings(call.catalog(), request.group);
  response.interval_ms = static_cast<std::int32_t>(settings.heartbeat_interval.count());
  call.send(stream::ShareHeartbeat{request.group, request.member, request.epoch,
                                   std::move(request.topics), settings.session_timeout,
                                   call.header().client_id.value_or(""),
                                   "/" + call.session().principal.host, std::move(request.rack)},
            [&request, &response](stream::ShareHeartbeatResult result) {
              if (!set_share_status(response, result.status)) return;
              response.member = request.member;
              response.epoch = result.epoch;
              if (!result.assignment) return;
              response.assignment.emplace();
              for (stream::SharedTopic& topic : *result.assignment)
                response.assignment->topics.push_back({topic.id, std::move(topic.partitions)});
            });
}

void handle(Call& call, wire::ShareGroupDescribeRequest& request,
            wire::ShareGroupDescribeResponse& response) {
  Seen seen;
  for (const std::string& id : request.groups)
    if (seen.first(id)) response.groups.push_back({.id = id});
  for (auto& answer : response.groups) {
    answer.error = authorize_group(call, Operation::describe, answer.id);
    if (answer.error != Code::none) continue;
    if (request.operations) answer.operations = call.operations(ResourceType::group, answer.id);
    call.send(stream::DescribeShareGroup{answer.id},
              [&call, &answer](auto group) { set_share_group(call, std::move(group), answer); });
  }
}

void handle(Call& call, wire::DescribeShareGroupOffsetsRequest& request,
            wire::DescribeShareGroupOffsetsResponse& response) {
  Seen seen;
  response.groups.reserve(request.groups.size());
  for (const auto& asked : request.groups) {
    if (!seen.first(asked.id)) continue;
    ShareOffsetsAnswer& answer = response.groups.emplace_back(ShareOffsetsAnswer{asked.id});
    answer.error = authorize_group(call, Operation::describe, asked.id);
    if (answer.error != Code::none) continue;
    const auto measured = [&call, &asked, &answer](const ShareLags& lags) {
      if (!set_share_status(answer, {lags.error})) return;
      set_share_offsets(call, lags, asked.topics ? *asked.topics : visible_shares(call, lags),
                        answer);
    };
    call.send(stream::DescribeShareGroup{asked.id}, [&call, &asked, &answer,
                                                     measured](const auto& group) {
      // An unknown group has no offsets.
      if (group.status.code == Code::group_id_not_found) return measured({});
      if (set_share_status(answer, group.status))
        stream::group_lag(*call.context().routed, asked.id, call.then<ShareLags>(measured));
    });
  }
}

void handle(Call& call, wire::AlterShareGroupOffsetsRequest& request,
            wire::AlterShareGroupOffsetsResponse& response) {
  response.error = authorize_group(call, Operation::read, request.group);
  if (response.error != Code::none) return;
  std::vector<stream::CommittedOffset> starts;
  std::vector<Code*> errors;
  response.topics.reserve(request.topics.size());
  for (const auto& [name, partitions] : request.topics) {
    const Code refused = authorize_topic(call, Operation::read, name);
    response.topics.push_back({name, share_topic_id(call, name, refused)});
    auto& answers = response.topics.back().partitions;
    answers.reserve(partitions.size());
    for (const auto& partition : partitions) {
      answers.push_back({partition.index, refused});
      if (refused != Code::none) continue;
      starts.push_back({{name, partition.index}, partition.start_offset});
      errors.push_back(&answers.back().error);
    }
  }
  audit_of(call).reset_group(
      request.group, stream::GroupType::share, std::move(starts),
      call.then<stream::ItemErrors>(set_share_errors(response, std::move(errors))));
}

void handle(Call& call, wire::DeleteShareGroupOffsetsRequest& request,
            wire::DeleteShareGroupOffsetsResponse& response) {
  response.error = authorize_group(call, Operation::remove, request.group);
  if (response.error != Code::none) return;
  stream::DeleteShareOffsets deletion{request.group};
  std::vector<Code*> errors;
  response.topics.reserve(request.topics.size());
  for (const wire::Named& topic : request.topics) {
    const Code refused = authorize_topic(call, Operation::read, topic.name);
    response.topics.push_back({topic.name, share_topic_id(call, topic.name, refused), refused});
    if (refused != Code::none) continue;
    deletion.topics.push_back(topic.name);
    errors.push_back(&response.topics.back().error);
  }
  audit_of(call).delete_share_offsets(
      std::move(deletion),
      call.then<stream::ItemErrors>(set_share_errors(response, std::move(errors))));
}

}  // namespace varve::inline v0::kafka
