// VarveQueues, VarveChangeQueue and VarveResend.
#include <utility>

#include "auth/acl_names.hpp"
#include "auth/queue_access.hpp"
#include "kafka/handlers/support.hpp"
#include "stream/admin/queue_resend.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::kafka {
namespace {

using QueueDescriptions = std::vector<stream::QueueDescription>;

stream::Status authorize_all(const Call& call, const std::vector<auth::NeededAcl>& needed) {
  for (const auto& [operation, type, name] : needed) {
    const Code denied = call.authorize(operation, type, name);
    if (denied == Code::none) continue;
    return {denied, "this needs an ACL that allows " + auth::acl_name(operation) + " on the " +
                        auth::acl_name(type) + " '" + name + "'"};
  }
  return {};
}

void add_queue(const Call& call, stream::QueueDescription queue, bool in_full,
               wire::VarveQueuesResponse& response) {
  auth::hide_denied_parts(call, queue);
  const stream::QueueCounts sum = queue.counts();
  response.queues.push_back({queue.name, queue.workers, queue.dead_letter_topic, sum.ready,
                             sum.running, sum.delayed, sum.dead, sum.uncopied, sum.lag,
                             queue.topics()});
  if (!in_full) return;
  auto& answer = response.queues.back();
  for (const stream::QueuePartition& one : queue.partitions) {
    const stream::ShareJobs jobs = one.jobs.value_or(stream::ShareJobs{-1, -1, -1, -1});
    answer.partitions.push_back({one.id.topic, one.id.partition, one.start, one.end, jobs.ready,
                                 jobs.running, jobs.delayed, jobs.dead});
  }
  for (const stream::ConfigEntry& one : queue.settings)
    answer.configs.push_back({one.name, one.value, one.source != stream::group_config_source});
}

void add_queues(Call& call, const std::vector<std::string>& names, bool is_listing,
                wire::VarveQueuesResponse& response) {
  auto described = [&call, &response, is_listing](QueueDescriptions queues) {
    for (stream::QueueDescription& one : queues) {
      if (is_listing && one.status.code == Code::group_id_not_found) continue;
      if (!one.status.ok()) return set_status(response, one.status);
      add_queue(call, std::move(one), !is_listing, response);
    }
  };
  stream::describe_queues(*call.context().routed, names, call.then<QueueDescriptions>(described));
}

stream::QueueChange to_queue_change(wire::VarveChangeQueueRequest& request) {
  using Start = stream::ResetTarget::Kind;
  stream::QueueChange change{static_cast<stream::QueueChange::Kind>(request.kind), request.name};
  if (change.kind == stream::QueueChange::Kind::remove) return change;
  for (auto& [name, value] : request.configs)
    change.settings.push_back({std::move(name),
                               value ? stream::ConfigOp::set : stream::ConfigOp::remove,
                               value.value_or("")});
  change.topics = std::move(request.topics);
  if (request.start >= 0) change.start = {Start::time, request.start};
  if (request.start == wire::VarveChangeQueueRequest::latest) change.start = {Start::latest};
  return change;
}

}  // namespace

void handle(Call& call, wire::VarveQueuesRequest& request, wire::VarveQueuesResponse& response) {
  if (const auto& name = request.name) {
    set_status(response, authorize_all(call, {{Operation::describe, ResourceType::group, *name}}));
    if (response.error != Code::none) return;
    response.has_settings = stream::has_share_settings(call.catalog(), *name);
    return add_queues(call, {*name}, false, response);
  }
  auto listed = [&call, &response](stream::Listing<std::string> names) {
    constexpr std::size_t page_queues = 100;
    response.error = names.error;
    if (auth::keep_visible_queues(call, names.items, page_queues))
      response.next = stream::ListGroupPage::after(names.items.back()).from;
    add_queues(call, names.items, true, response);
  };
  stream::list_queues(*call.context().routed, request.from,
                      call.then<stream::Listing<std::string>>(listed));
}

void handle(Call& call, wire::VarveChangeQueueRequest& request,
            wire::VarveChangeQueueResponse& response) {
  using Kind = wire::VarveChangeQueueRequest::Kind;
  if (request.kind < Kind::create || request.kind > Kind::remove)
    return set_status(response, {Code::invalid_request, "the kind of change is unknown"});
  stream::QueueChange change = to_queue_change(request);
  change.add_defaults(call.catalog());
  set_status(response, authorize_all(call, auth::acls_to_change(change)));
  if (response.error != Code::none) return;
  change.new_topics = change.missing_topics(call.catalog());
  for (const std::string& topic : change.new_topics)
    if (const Code denied = authorize_creation(call, topic); denied != Code::none)
      return set_status(
          response, {denied, "this needs an ACL that allows create on the topic '" + topic + "'"});
  audit_of(call, *call.context().routed)
      .change_queue(std::move(change),
                    call.then<stream::QueueChanged>([&response](stream::QueueChanged changed) {
                      set_status(response, std::move(changed.status));
                      response.existed = changed.existed;
                      response.created_topics = std::move(changed.created_topics);
                    }));
}

void handle(Call& call, wire::VarveResendRequest& request, wire::VarveResendResponse& response) {
  set_status(response, authorize_all(call, {{Operation::read, ResourceType::group, request.name}}));
  if (response.error != Code::none) return;
  const auto resent = [&response](stream::ResendResult result) {
    response = {Code::none, {}, result.resent, result.skipped, result.remaining, result.ends};
    set_status(response, std::move(result.status));
  };
  auto described = [&call, &request, &response, resent](QueueDescriptions queues) {
    stream::QueueDescription& queue = queues.front();
    set_status(response,
               queue.status.ok() ? authorize_all(call, auth::acls_to_resend(queue)) : queue.status);
    if (response.error != Code::none) return;
    audit_of(call, *call.context().routed)
        .resend_dead_letters(
            {std::move(queue), request.letters_max, std::move(request.ends), request.skips_refused},
            call.then<stream::ResendResult>(resent));
  };
  stream::describe_queues(*call.context().routed, {request.name},
                          call.then<QueueDescriptions>(described));
}

}  // namespace varve::inline v0::kafka
