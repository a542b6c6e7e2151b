#include "admin_client.hpp"

#include <algorithm>

#include "diagnosis.hpp"
#include "kafka/wire/cluster.hpp"

namespace varve::cli {

Result<void> AdminClient::connect() {
  if (client_) return {};
  if (!put_best_broker_first(connection_) && !has_answered_) {
    VARVE_CLI_TRY(await_broker_start(connection_));
    put_best_broker_first(connection_);
  }
  auto connected = WireClient::connect(connection_);
  if (connected.has_value()) {
    client_ = *std::move(connected);
    return {};
  }
  Connection other = connection_;
  for (const BrokerAddress& node : nodes_) {
    other.brokers = {node};
    // An advertised address may be out of this client's reach, and the probe gives up sooner.
    if (!WireClient::connect(for_probes(other)).has_value()) continue;
    auto fallback = WireClient::connect(other);
    if (!fallback.has_value()) continue;
    client_ = *std::move(fallback);
    return {};
  }
  return connected.error();
}

void AdminClient::learn_nodes() {
  if (!connect()) return;
  wire::MetadataRequest of_no_topic;
  of_no_topic.topics.emplace();
  const auto cluster = client_->call(of_no_topic, 4);
  if (!cluster) return client_.reset();
  if (cluster->brokers.size() < 2) return;
  for (const auto& node : cluster->brokers)
    nodes_.push_back({node.host, std::to_string(node.port)});
}

void AdminClient::try_next_broker() {
  auto& brokers = connection_.brokers;
  if (brokers.size() == 1) return;
  client_.reset();
  std::rotate(brokers.begin(), brokers.begin() + 1, brokers.end());
}

bool AdminClient::may_be_too_old(const Error& error) const {
  return !has_answered_ && detail::cause_of(error) == detail::Cause::connection_closed;
}

Error AdminClient::lost(const Error& error, const wire::Api& api) {
  client_.reset();
  try_next_broker();
  if (!api.name.starts_with("Varve") || !may_be_too_old(error)) return error;
  return detail::with_cause(
      broker_error(error.context() + ". The command also needs a varve broker of its own release"),
      detail::Cause::connection_closed);
}

}  // namespace varve::cli
