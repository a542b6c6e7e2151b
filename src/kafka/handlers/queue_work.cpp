// VarveWork. The records of a job are decoded here, so the command needs no share consumer.
#include <algorithm>
#include <utility>

#include "kafka/handlers/support.hpp"
#include "stream/admin/queue_status.hpp"
#include "stream/share/acquired_records.hpp"

namespace varve::inline v0::kafka {
namespace {

using WorkStep = wire::VarveWorkRequest::Step;
using WorkSession = std::shared_ptr<stream::ShareSession>;

struct TakenJob {
  stream::Status status{};
  std::optional<wire::VarveWorkResponse::Job> job{};
  std::vector<stream::ShareVerdicts> gaps{};
};

// It runs on a thread of the broker, because it may decompress a batch.
TakenJob decode_job(stream::ShareFetchResult fetched, const stream::ShareAssignment& topics) {
  TakenJob taken{{fetched.error}};
  for (stream::ShareFetched& one : fetched.items) {
    const stream::ShareId id = one.id;
    const auto topic = std::ranges::find(topics, id.topic, &stream::SharedTopic::id);
    // The next heartbeat brings the assignment up to date.
    if (topic == topics.end() || one.status.code == Code::unknown_topic_id ||
        one.status.code == Code::unknown_topic_or_partition)
      continue;
    if (!one.status.ok()) taken.status = one.status;
    stream::AcquiredRecords records({}, std::move(one));
    const auto next = records.next(taken.gaps);
    if (!next.has_value()) taken.status = stream::to_status(next.error());
    if (!next.has_value() || !*next) continue;
    const RecordView& record = (*next)->record;
    return {{},
            wire::VarveWorkResponse::Job{
                {id.topic, id.partition, static_cast<std::int64_t>(record.offset.value)},
                topic->name,
                static_cast<std::int32_t>((*next)->delivery_count),
                record.key.has_value(),
                {std::string(text(record.key.value_or(Bytes())))},
                {std::string(text(record.value.value_or(Bytes())))}},
            std::move(taken.gaps)};
  }
  return taken;
}

void take_job(Call& call, const WorkSession& session, const stream::ShareAssignment& topics,
              stream::Millis wait, wire::VarveWorkResponse& response) {
  if (call.records_bytes_max == 0 || call.context().response_memory->exhausted()) {
    call.outcome.pause = stream::Millis(100);
    return;
  }
  stream::ShareFetch fetch{{}, wait, 1, true};
  for (const stream::SharedTopic& topic : topics)
    for (const std::int32_t index : topic.partitions) fetch.partitions.push_back({topic.id, index});
  auto respond = call.then<TakenJob>([&call, &response, session](TakenJob taken) {
    set_status(response, std::move(taken.status));
    response.job = std::move(taken.job);
    if (response.job) {
      const stream::GroupSettings settings = session->settings();
      const std::string& letters = settings.dead_letter_topic;
      response.job->deliveries_max = static_cast<std::int32_t>(settings.deliveries_max);
      response.job->has_dead_letters = !letters.empty() && letters != response.job->topic;
    }
    session->acknowledge(std::move(taken.gaps), call.then<stream::ItemErrors>([](const auto&) {}));
  });
  call.on_interrupt(session->fetch(std::move(fetch), [topics, respond](auto fetched) {
    respond(decode_job(std::move(fetched), topics));
  }));
}

void settle_job(Call& call, const WorkSession& session, const wire::VarveWorkRequest& request,
                wire::VarveWorkResponse& response) {
  const auto& [topic_id, partition, offset] = request.job;
  const stream::TopicPtr topic = call.catalog().topic(topic_id);
  if (!topic || std::ranges::count(request.topics, topic->name) == 0 || offset == INT64_MAX)
    return set_status(response, {Code::invalid_record_state});
  const auto verdict = static_cast<stream::ShareVerdict>(request.step);
  session->acknowledge({{{topic_id, partition}, {{offset, offset + 1, verdict}}}},
                       call.then<stream::ItemErrors>([&response](const stream::ItemErrors& result) {
                         response.error = result.items.at(0);
                       }));
}

// Joining would create a queue that has been deleted, and so run all its jobs again.
void report_to_queue(Call& call, const stream::ShareHeartbeat& heartbeat,
                     const stream::Done<stream::ShareHeartbeatResult>& next) {
  stream::Service* const service = call.context().routed;
  const auto described = [&call, service, heartbeat, next](stream::ShareGroupDescription group) {
    if (!group.status.ok()) return next({std::move(group.status)});
    stream::ShareHeartbeat join = heartbeat;
    join.epoch = stream::ShareHeartbeat::join;
    service->send(std::move(join), call.then<stream::ShareHeartbeatResult>(next));
  };
  const auto reported = [&call, service, name = heartbeat.group, described,
                         next](stream::ShareHeartbeatResult result) {
    if (result.status.code != Code::unknown_member_id) return next(std::move(result));
    stream::describe_queue_group(*service, name,
                                 call.then<stream::ShareGroupDescription>(described));
  };
  service->send(heartbeat, call.then<stream::ShareHeartbeatResult>(reported));
}

// A lock outlasts its connection and the coordinator, so a worker that connects again can still finish its job.
WorkSession work_session(Call& call, const wire::VarveWorkRequest& request) {
  auto& [worker, session] = call.session().work;
  if (const std::pair wanted(request.name, request.member); !session || worker != wanted) {
    worker = wanted;
    stream::Service& service = *call.context().routed;
    session = std::make_shared<stream::ShareSession>(
        service, service, request.name, request.member,
        stream::GroupSettings{.start = stream::ListOffset::earliest,
                              .isolation = stream::Isolation::read_committed},
        /*outlasts_node=*/true);
  }
  const std::string target = session->settings().dead_letter_topic;
  const bool may_write =
      !target.empty() && call.allows(Operation::write, ResourceType::topic, target);
  session->restrict_dead_letters(may_write ? target : "");
  return session;
}

}  // namespace

void handle(Call& call, wire::VarveWorkRequest& request, wire::VarveWorkResponse& response) {
  if (request.step < WorkStep::take || request.step > WorkStep::leave)
    return set_status(response, {Code::invalid_request, "the step is unknown"});
  response.error = authorize_group(call, Operation::read, request.name);
  for (const std::string& topic : request.topics)
    if (response.error == Code::none)
      response.error = authorize_topic(call, Operation::read, topic);
  if (response.error != Code::none) return;
  const WorkSession session = work_session(call, request);
  const stream::GroupSettings settings = session->settings();
  response.renew_ms = static_cast<std::int32_t>(
      std::min(settings.lock_duration, settings.session_timeout).count() / 3);
  auto joined = [&call, &request, &response, session](const stream::ShareHeartbeatResult& result) {
    constexpr std::int32_t wait_ms_max = 5000;
    set_status(response, result.status);
    if (!result.status.ok() || request.step == WorkStep::leave) return;
    if (request.step != WorkStep::take) return settle_job(call, session, request, response);
    take_job(call, session, result.assignment.value_or(stream::ShareAssignment()),
             stream::Millis(std::clamp(request.wait_ms, 0, wait_ms_max)), response);
  };
  // The coordinator accepts the first epoch from any member that it knows.
  const std::int32_t epoch = request.step == WorkStep::leave ? stream::ShareHeartbeat::leave : 1;
  report_to_queue(call,
                  {request.name, request.member, epoch, request.topics, settings.session_timeout,
                   call.header().client_id.value_or(""), "/" + call.session().principal.host},
                  joined);
}

}  // namespace varve::inline v0::kafka
