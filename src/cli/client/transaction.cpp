// varve transaction list and abort.
#include <algorithm>

#include <fmt/format.h>

#include "cli/deletion.hpp"
#include "commands.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using ListedTransaction = wire::VarveTransactionsResponse::Transaction;

struct TransactionRequest {
  std::string id{};
  bool dry_run = false;
};

Result<std::vector<ListedTransaction>> ask_transactions(WireClient& client) {
  auto response = client.call(wire::VarveTransactionsRequest{}, 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, "cannot list the transactions"));
  return std::move(response->transactions);
}

Json transaction_row(const ListedTransaction& transaction) {
  Json partitions = Json::array();
  Json topics = Json::array();
  std::int64_t held_back = 0;
  for (const auto& one : transaction.partitions) {
    const Json topic = json_of(one.topic);
    if (topics.empty() || topics.back() != topic) topics.push_back(topic);
    held_back += one.held_back;
    partitions.push_back({{"topic", topic},
                          {"partition", one.index},
                          {"first_offset", one.first_offset < 0 ? Json() : Json(one.first_offset)},
                          {"held_back", one.held_back}});
  }
  return {{"transactional_id", json_of(transaction.id)},
          {"state", json_of(transaction.state)},
          {"start_time_ms", transaction.start_time_ms},
          {"age_ms", transaction.age_ms},
          {"timeout_ms", transaction.timeout_ms},
          {"held_back", held_back},
          {"topics", topics},
          {"partitions", partitions}};
}

Result<void> list_transactions(WireClient& client, const TransactionRequest&, Report& report) {
  const auto all = ask_transactions(client);
  if (!all) return all.error();
  Json rows = Json::array();
  for (const ListedTransaction& one : *all) rows.push_back(transaction_row(one));
  report.list(rows, {"transactional_id", "state", "age_ms", "timeout_ms", "held_back", "topics"});
  return {};
}

Result<void> abort_transaction(WireClient& client, const TransactionRequest& request,
                               Report& report) {
  const std::string what = fmt::format("cannot abort the transaction of '{}'", request.id);
  const auto all = ask_transactions(client);
  if (!all) return all.error();
  const auto found = std::ranges::find(*all, request.id, &ListedTransaction::id);
  if (found == all->end())
    return broker_error(what +
                        ": none is open, or you may not see it; see 'varve transaction list'");
  announce(request.dry_run,
           fmt::format(
               "discard what '{}' has written to {} in the last {} s, and fence its producer",
               request.id, counted(found->partitions.size(), "partition"), found->age_ms / 1000));
  const Json outcome = {{"transactional_id", json_of(request.id)}, {"aborted", !request.dry_run}};
  if (request.dry_run) {
    report.preview(outcome, "abort the transaction of " + request.id);
    return {};
  }
  const auto response = client.call(wire::VarveAbortRequest{request.id, found->start_time_ms}, 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, what));
  report.item(outcome, "aborted the transaction of " + request.id);
  return {};
}

}  // namespace

void add_transaction_commands(Command& varve) {
  Command& transaction = varve.add_command("transaction", "List and abort open transactions");
  auto& request = transaction.state<TransactionRequest>();
  on_client(transaction.add_command("list", "List the open transactions and what they hold back"),
            request, list_transactions);

  Command& end = transaction.add_command("abort", "Abort a transaction, and fence its producer");
  end.argument("ID", request.id, "The transactional id");
  add_dry_run(end, request.dry_run);
  on_client(end, request, abort_transaction);
}

}  // namespace varve::cli
