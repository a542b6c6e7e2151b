#include "broker_status.hpp"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "diagnosis.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// Of the first broker that has joined, or else of any that answers.
Result<wire::VarveStatusResponse> ask_broker_status(const Connection& connection) {
  Connection probe = for_probes(connection);
  probe.user.clear();
  Result<wire::VarveStatusResponse> best = invalid_response();
  for (const BrokerAddress& broker : connection.brokers) {
    probe.brokers = {broker};
    const auto client = WireClient::connect(probe);
    if (!client.has_value()) {
      if (!best) best = client.error();
      continue;
    }
    auto status = (*client)->call(wire::VarveStatusRequest{}, 0);
    if (!status || status->has_joined) return status;
    best = std::move(status);
  }
  return best;
}

}  // namespace

std::string cluster_outage(const Connection& connection) {
  const auto status = ask_broker_status(connection);
  return status ? status->outage : "";
}

Result<bool> await_broker_start(const Connection& connection) {
  const auto start = std::chrono::steady_clock::now();
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    const auto status = ask_broker_status(connection);
    const auto waited = std::chrono::steady_clock::now() - start;
    if (status && status->has_joined) return true;
    if (status && waited >= connection.timeout)
      return broker_error(fmt::format("cannot use {}: it is still starting after --timeout",
                                      connection.broker_list()));
    if (!status && (waited >= for_probes(connection).timeout ||
                    detail::cause_of(status.error()) != detail::Cause::connection_refused))
      return false;
  }
}

bool put_best_broker_first(Connection& connection) {
  auto& brokers = connection.brokers;
  if (brokers.size() == 1) return false;
  auto best = brokers.end();
  Connection one = connection;
  for (auto broker = brokers.begin(); broker != brokers.end(); ++broker) {
    one.brokers = {*broker};
    const auto status = ask_broker_status(one);
    if (!status || !status->has_joined) continue;
    if (best == brokers.end() || status->outage.empty()) best = broker;
    if (status->outage.empty()) break;
  }
  if (best == brokers.end()) return false;
  std::rotate(brokers.begin(), best, brokers.end());
  return true;
}

Exit explaining_outage(const Connection& connection,
                       const std::function<Exit(const Connection&)>& run) {
  const Exit exit = run(connection);
  if (exit != Exit::error) return exit;
  if (const std::string outage = cluster_outage(connection); !outage.empty())
    complain(outage + ". See 'varve health'");
  return exit;
}

}  // namespace varve::cli
