// VarveStatus, VarveHealth, VarveTransactions and VarveAbort.
#include <algorithm>
#include <array>
#include <set>

#include "auth/finding_access.hpp"
#include "auth/transaction_access.hpp"
#include "kafka/handlers/support.hpp"
#include "stream/admin/open_transactions.hpp"
#include "stream/api/checks.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::inline v0::kafka {
namespace {

void set_findings(wire::VarveHealthResponse& response, const stream::Findings& all) {
  for (const stream::Finding& one : all) {
    response.findings.push_back(
        {one.severity == stream::Severity::error, one.check, one.cause, one.remedy});
    auto& added = response.findings.back();
    if (one.node >= 0) added.node = one.node;
    if (!one.scope.topic.empty()) added.topic = one.scope.topic;
    if (one.scope.partition >= 0) added.partition = one.scope.partition;
    if (!one.scope.group.empty()) added.group = one.scope.group;
    added.age_ms = one.age.count();
    if (!one.caused_by) continue;
    added.cause_check = one.caused_by->check;
    if (one.caused_by->node >= 0) added.cause_node = one.caused_by->node;
    if (!one.caused_by->topic.empty()) added.cause_topic = one.caused_by->topic;
  }
}

// Whether a finding without a topic concerns every topic. These name nothing that needs a
// permission. In a cluster, a disk that stops a topic is a finding about its partitions.
bool concerns_all_topics(const stream::Finding& one, bool is_single, bool is_probed) {
  using stream::Health;
  if (one.check == stream::checks::incomplete.name || one.check == stream::checks::unavailable.name)
    return is_probed;  // or else the lack of an open-transaction would mislead
  return is_single &&
         std::ranges::any_of(std::array{Health::disk_full, Health::disk_hung, Health::disk_failed},
                             [&](Health health) { return one.check == stream::to_text(health); });
}

stream::Findings findings_of_topics(Call& call, const wire::VarveHealthRequest& request,
                                    stream::Findings all) {
  const std::set<std::string> asked(request.topics->begin(), request.topics->end());
  const bool is_single = call.catalog().cluster() == nullptr;
  for (std::size_t i = 0, count = all.size(); i < count; ++i) {
    if (!all[i].scope.topic.empty() || !concerns_all_topics(all[i], is_single, request.of_data))
      continue;
    stream::Finding of_topic = all[i];
    for (const std::string& name : asked) {
      of_topic.scope.topic = name;
      all.push_back(of_topic);
    }
  }
  std::erase_if(all, [&](const stream::Finding& one) {
    const stream::FindingScope& scope = one.scope;
    return scope.topic.empty() || !asked.contains(scope.topic) ||
           authorize_topic(call, Operation::describe, scope.topic) != Code::none ||
           (!scope.group.empty() &&
            authorize_group(call, Operation::describe, scope.group) != Code::none);
  });
  // A cause may be about something that the caller must not see.
  for (stream::Finding& one : all) one.caused_by.reset();
  auth::hide_denied_findings(call, call.catalog(), all);
  return all;
}

}  // namespace

void handle(Call& call, wire::VarveStatusRequest& /*request*/,
            wire::VarveStatusResponse& response) {
  if (const auto view = call.catalog().cluster())
    response = {view->ready, stream::outage_of(*view), view->self};
}

void handle(Call& call, wire::VarveHealthRequest& request, wire::VarveHealthResponse& response) {
  if (request.topics) {
    response.is_of_topics = true;
    const auto answer = [&call, &request, &response](stream::Findings all) {
      set_findings(response, findings_of_topics(call, request, std::move(all)));
    };
    const auto is_visible = [&call](const std::string& name) {
      return call.allows(Operation::describe, ResourceType::topic, name);
    };
    if (!request.of_data || std::ranges::none_of(*request.topics, is_visible))
      return answer(stream::known_findings(call.service()));
    return stream::diagnose(*call.context().routed, call.then<stream::Findings>(answer));
  }
  response.error = call.authorize_cluster(Operation::describe);
  if (response.error != Code::none) return;
  response.has_diagnosis = true;
  if (std::string risk = call.service().file_system_risk(); !risk.empty())
    response.file_system_risk = std::move(risk);
  const bool of_both = request.of_both.value_or(false);
  const auto reply = [&call, &response, of_both](stream::Findings all) {
    // VarveStatus has it.
    if (!of_both)
      std::erase_if(all,
                    [](const auto& one) { return one.check == stream::checks::unavailable.name; });
    auth::hide_denied_findings(call, call.catalog(), all);
    set_findings(response, stream::abridged(std::move(all)));
  };
  if (!request.of_data) return reply(stream::known_findings(call.service()));
  const auto find = of_both ? stream::diagnose : stream::probe_findings;
  find(*call.context().routed, call.then<stream::Findings>(reply));
}

void handle(Call& call, wire::VarveTransactionsRequest& /*request*/,
            wire::VarveTransactionsResponse& response) {
  const auto reply = [&call, &response](stream::OpenTransactions open) {
    response.error = open.error;
    auth::hide_denied_transactions(call, open.items);
    for (const stream::TransactionInfo& one : open.items) {
      response.transactions.push_back({one.transactional_id, one.state,
                                       one.start_time.time_since_epoch().count(), one.age.count(),
                                       one.timeout.count()});
      for (const auto& [topic, index, first, held_back] : one.partitions)
        response.transactions.back().partitions.push_back(
            {topic, static_cast<wire::Int32>(index),
             first ? static_cast<wire::Int64>(first->value) : -1,
             static_cast<wire::Int64>(held_back)});
    }
  };
  stream::list_open_transactions(*call.context().routed,
                                 call.then<stream::OpenTransactions>(reply));
}

void handle(Call& call, wire::VarveAbortRequest& request, wire::VarveAbortResponse& response) {
  if (!auth::administers_transactions(call))
    response.error = authorize_transaction(call, request.transactional_id);
  if (response.error != Code::none) return;
  const ServerOptions& options = call.context().options;
  const auth::AuditedAdmin routed(*call.context().routed, options.logger, options.listener_name,
                                  call.session().principal);
  routed.abort_transaction(request.transactional_id, request.start_time_ms,
                           then_set_status(call, response));
}

}  // namespace varve::inline v0::kafka
