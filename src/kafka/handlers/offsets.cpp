// Requests about the committed offsets of groups.
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

using FetchedOffsets = std::vector<wire::Topic<wire::OffsetFetchResponse::Partition>>;

Code commit_error(Code code) {
  if (code == stream::late_request) return Code::coordinator_load_in_progress;  // clients retry it
  return code == Code::producer_fenced ? Code::invalid_producer_epoch : coordinator_error(code);
}

template <class Partition>
void commit_offsets(Call& call, stream::CommitOffsets commit, Code refused,
                    std::vector<wire::Topic<Partition>>& topics,
                    std::vector<wire::Topic<wire::PartitionError>>& answers) {
  std::vector<Code*> errors;
  for_each_partition(topics, answers, topic_check(call, Operation::read, refused),
                     [&](const std::string& topic, Partition& partition, auto& answer) {
                       // Readers commit by default, and stop at an error. A stored position
                       // would be a new record for them to read and commit.
                       if (partition.index == 0 && commit.transactional_id.empty() &&
                           is_offsets_topic(call, topic))
                         return;
                       commit.offsets.push_back({{topic, partition.index},
                                                 partition.offset,
                                                 partition.leader_epoch,
                                                 std::move(partition.metadata).value_or("")});
                       errors.push_back(&answer.error);
                     });
  if (errors.empty()) return;
  const Presence::Write write{.correlation_id = call.header().correlation_id};
  if (!commit.transactional_id.empty())
    commit.sent_after = call.session().presence.sent_after(write);
  send_commit(call, std::move(commit), [&call, errors, write](const stream::ItemErrors& result) {
    if (result.error == stream::late_request) call.session().presence.note_refused(write);
    for (std::size_t i = 0; i < errors.size(); ++i) *errors[i] = commit_error(result.items.at(i));
  });
}

void set_offset(wire::OffsetFetchResponse::Partition& answer, stream::CommittedOffset& offset) {
  answer = {offset.partition.partition, offset.offset, offset.leader_epoch,
            std::move(offset.metadata), coordinator_error(offset.error)};
}

void fetch_all_offsets(Call& call, stream::FetchOffsets fetch, FetchedOffsets& topics,
                       Code& error) {
  call.send(std::move(fetch), [&call, &topics, &error](auto result) {
    error = coordinator_error(result.error);
    for (stream::CommittedOffset& offset : result.offsets)
      if (call.allows(Operation::describe, ResourceType::topic, offset.partition.topic))
        set_offset(partitions_of(topics, offset.partition.topic).emplace_back(), offset);
  });
}

void fetch_offsets(Call& call, stream::FetchOffsets fetch,
                   wire::NullableArray<wire::Topic<std::int32_t>>& asked, FetchedOffsets& topics,
                   Code& error) {
  error = authorize_group(call, Operation::describe, fetch.group);
  // Version 1 has no error field for the group: the partitions carry it.
  if (error != Code::none && (call.version() >= 2 || !asked)) return;
  if (!asked) return fetch_all_offsets(call, std::move(fetch), topics, error);

  Seen seen;
  for (auto& topic : *asked)
    std::erase_if(topic.partitions,
                  [&](std::int32_t index) { return !seen.first(topic.name, index); });
  auto& partitions = fetch.partitions.emplace();
  std::vector<wire::OffsetFetchResponse::Partition*> answers;
  for_each_partition(*asked, topics, topic_check(call, Operation::describe, error),
                     [&](const std::string& topic, std::int32_t index, auto& answer) {
                       partitions.push_back({topic, index});
                       answers.push_back(&answer);
                     });
  if (answers.empty()) return;
  call.send(std::move(fetch), [answers, &error](auto result) {
    error = coordinator_error(result.error);
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (error == Code::none) set_offset(*answers[i], result.offsets.at(i));
      if (error != Code::none) answers[i]->error = error;
    }
  });
}

}  // namespace

void handle(Call& call, wire::OffsetCommitRequest& request, wire::OffsetCommitResponse& response) {
  stream::CommitOffsets commit{
      {request.group, request.generation, request.member, request.instance}};
  if (request.retention_ms >= 0) commit.retention = stream::Millis(request.retention_ms);
  commit_offsets(call, std::move(commit), authorize_group(call, Operation::read, request.group),
                 request.topics, response.topics);
}

void handle(Call& call, wire::TxnOffsetCommitRequest& request,
            wire::PartitionErrorsResponse& response) {
  Code refused = authorize_transaction(call, request.transactional_id);
  if (refused == Code::none) refused = authorize_group(call, Operation::read, request.group);
  // The broker would take an empty ID for an ordinary commit.
  if (refused == Code::none && request.transactional_id.empty()) refused = Code::invalid_request;
  commit_offsets(call,
                 {.member = {request.group, request.generation, request.member, request.instance},
                  .transactional_id = request.transactional_id,
                  .producer = {request.producer_id, request.epoch}},
                 refused, request.topics, response.topics);
}

void handle(Call& call, wire::OffsetFetchRequest& request, wire::OffsetFetchResponse& response) {
  if (call.version() < 8)
    return fetch_offsets(call, {.group = request.group, .require_stable = request.require_stable},
                         request.topics, response.topics, response.error);
  Seen seen;
  response.groups.reserve(request.groups.size());
  for (auto& group : request.groups) {
    if (!seen.first(group.id)) continue;
    auto& answer = response.groups.emplace_back();
    answer.id = group.id;
    fetch_offsets(call,
                  {.group = group.id,
                   .require_stable = request.require_stable,
                   .member_id = group.member.value_or(""),
                   .member_epoch = group.member_epoch},
                  group.topics, answer.topics, answer.error);
  }
}

void handle(Call& call, wire::OffsetDeleteRequest& request, wire::OffsetDeleteResponse& response) {
  response.error = authorize_group(call, Operation::remove, request.group);
  if (response.error != Code::none) return;
  std::vector<stream::TopicPartition> partitions;
  std::vector<Code*> errors;
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::read),
                     [&](const std::string& topic, std::int32_t index, auto& answer) {
                       partitions.push_back({topic, index});
                       errors.push_back(&answer.error);
                     });
  call.send(stream::DeleteOffsets{request.group, std::move(partitions)},
            [&response, errors](const stream::ItemErrors& result) {
              response.error = coordinator_error(result.error);
              if (response.error != Code::none) return response.topics.clear();
              for (std::size_t i = 0; i < errors.size(); ++i)
                *errors[i] = coordinator_error(result.items.at(i));
            });
}

}  // namespace varve::inline v0::kafka
