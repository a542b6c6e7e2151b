#include "queue_client.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "diagnosis.hpp"
#include "kafka/wire/cluster.hpp"

namespace varve::cli {

Result<void> QueueClient::connect() {
  if (client_) return {};
  if (!has_answered_) VARVE_CLI_TRY(await_broker_start(connection_));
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

void QueueClient::learn_nodes() {
  if (!connect()) return;
  wire::MetadataRequest of_no_topic;
  of_no_topic.topics.emplace();
  const auto cluster = client_->call(of_no_topic, 4);
  if (!cluster) return client_.reset();
  if (cluster->brokers.size() < 2) return;
  for (const auto& node : cluster->brokers)
    nodes_.push_back({node.host, std::to_string(node.port)});
}

void QueueClient::try_next_broker() {
  auto& brokers = connection_.brokers;
  if (brokers.size() == 1) return;
  client_.reset();
  std::rotate(brokers.begin(), brokers.begin() + 1, brokers.end());
}

Error QueueClient::lost(const Error& error) {
  client_.reset();
  try_next_broker();
  if (has_answered_ || detail::cause_of(error) != detail::Cause::connection_closed) return error;
  return broker_error(error.context() + ". 'varve queue' needs a varve broker");
}

Result<QueueClient::Queue> QueueClient::describe(const std::string& name) {
  const auto response = ask(wire::VarveQueuesRequest{name});
  VARVE_CLI_TRY(check_queue_response(response, fmt::format("cannot use queue '{}'", name)));
  if (response->queues.size() != 1) return invalid_response();
  return response->queues.front();
}

// The general remedies are about topics and consumer groups.
Error queue_error(const std::string& what, wire::Code code, const wire::NullableString& message) {
  const bool is_denied = code == wire::code::group_authorization_failed ||
                         code == wire::code::topic_authorization_failed;
  if (is_denied || !message)
    return kafka_error(what, static_cast<int>(code), message.value_or("").c_str());
  const bool is_unknown = code == wire::Code::group_id_not_found;
  return broker_error(
      fmt::format("{}: {}{}", what, *message, is_unknown ? "; see 'varve queue list'" : ""));
}

}  // namespace varve::cli
