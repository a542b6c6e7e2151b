// Open transactions.
#include <nlohmann/json.hpp>

#include "auth/transaction_access.hpp"
#include "http/handlers/handlers.hpp"
#include "stream/admin/open_transactions.hpp"

namespace varve::inline v0::http {
namespace {

Json transaction_json(const stream::TransactionInfo& transaction) {
  Json partitions = Json::array();
  std::uint64_t held_back = 0;
  for (const stream::TransactionPartition& one : transaction.partitions) {
    held_back += one.held_back;
    partitions.push_back(
        {{"topic", one.topic},
         {"partition", one.partition},
         {"first_offset", one.first_offset ? Json(one.first_offset->value) : Json()},
         {"held_back", one.held_back}});
  }
  return {{"transactional_id", transaction.transactional_id},
          {"state", transaction.state},
          {"start_time_ms", transaction.start_time.time_since_epoch().count()},
          {"age_ms", transaction.age.count()},
          {"timeout_ms", transaction.timeout.count()},
          {"held_back", held_back},
          {"partitions", std::move(partitions)}};
}

}  // namespace

void list_transactions(Exchange& exchange) {
  const auto listed = [&exchange](stream::OpenTransactions open) {
    require_ok({open.error});
    auth::hide_denied_transactions(exchange.caller, open.items);
    Json list = Json::array();
    for (const stream::TransactionInfo& one : open.items) list.push_back(transaction_json(one));
    exchange.respond(200, {{"transactions", std::move(list)}});
  };
  stream::list_open_transactions(exchange.service(),
                                 exchange.then<stream::OpenTransactions>(listed));
}

void abort_transaction(Exchange& exchange) {
  const std::string id = exchange.variable("transaction");
  if (!auth::administers_transactions(exchange.caller))
    exchange.authorize(Operation::write, ResourceType::transactional_id, id);
  const auto start_ms = exchange.number("start_time_ms", 0, INT64_MAX);
  // A script's unset variable must not make the abort unconditional.
  if (!start_ms && exchange.request.target.find("?start_time_ms") != std::string::npos)
    throw invalid_field("start_time_ms", "is empty; give it a value or leave it out");
  const auto aborted = [&exchange](const stream::Status& status) {
    if (status.code == stream::Errc::transactional_id_not_found)
      throw Failure(404, "unknown_transaction", status.message);
    if (status.code == stream::Errc::invalid_txn_state)
      throw Failure(409, "invalid_txn_state", status.message);
    require_ok(status);
    exchange.respond(Response{204});
  };
  exchange.audit().abort_transaction(id, start_ms, exchange.then<stream::Status>(aborted));
}

}  // namespace varve::inline v0::http
