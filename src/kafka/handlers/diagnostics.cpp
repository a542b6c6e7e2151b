// VarveStatus, VarveHealth, VarveTransactions and VarveAbort.
#include "auth/transaction_access.hpp"
#include "kafka/handlers/support.hpp"
#include "stream/client/health_check.hpp"
#include "stream/client/open_transactions.hpp"

namespace varve::inline v0::kafka {

void handle(Call& call, wire::VarveStatusRequest& /*request*/,
            wire::VarveStatusResponse& response) {
  if (const auto view = call.catalog().cluster())
    response = {view->ready, std::string(stream::outage_of(*view))};
}

// The findings name topics and groups, as the metrics do for the same permission.
void handle(Call& call, wire::VarveHealthRequest& request, wire::VarveHealthResponse& response) {
  response.error = call.authorize_cluster(Operation::describe);
  if (response.error != Code::none) return;
  const auto reply = [&response](const stream::HealthFindings& all) {
    for (const stream::HealthFinding& one : all)
      response.findings.push_back({one.is_error, one.check, one.problem, one.remedy});
  };
  if (!request.of_data) return reply(stream::check_node_health(call.service()));
  stream::check_data_health(*call.context().routed, call.then<stream::HealthFindings>(reply));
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
  const auth::Audit routed(*call.context().routed, options.logger, options.listener_name,
                           call.session().principal);
  routed.abort_transaction(request.transactional_id, request.start_time_ms,
                           then_set_status(call, response));
}

}  // namespace varve::inline v0::kafka
