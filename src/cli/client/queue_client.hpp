// QueueClient: the requests of varve queue, which outlast a fail-over or a restart of the broker.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "kafka/wire/queues.hpp"
#include "wire_client.hpp"

namespace varve::cli {

// Whether a request can succeed later without a change.
inline bool is_passing(wire::Code code) {
  return stream::is_retriable(code) || code == wire::Code::broker_not_available;
}

class QueueClient {
 public:
  using Queue = wire::VarveQueuesResponse::Queue;

  explicit QueueClient(Connection connection) : connection_(std::move(connection)) {}

  // Sends the request once. The result may have an error code.
  template <class Request>
  Result<typename Request::Response> ask_once(const Request& request) {
    VARVE_CLI_TRY(connect());
    auto response = client_->call(request, 0);
    if (!response) return lost(response.error());
    has_answered_ = true;
    if (is_passing(response->error)) try_next_broker();
    return response;
  }

  // The same, but it tries again for --timeout after the first failure that may pass.
  template <class Request>
  Result<typename Request::Response> ask(const Request& request) {
    using Steady = std::chrono::steady_clock;
    auto response = ask_once(request);
    const Steady::time_point deadline = Steady::now() + connection_.timeout;
    while ((response ? is_passing(response->error) : has_answered_) && Steady::now() < deadline) {
      std::this_thread::sleep_for(std::chrono::milliseconds(200));
      response = ask_once(request);
    }
    return response;
  }

  Result<Queue> describe(const std::string& name);
  // Asks for the cluster's nodes, which serve the requests while no given broker can be reached.
  void learn_nodes();
  const Connection& connection() const { return connection_; }

 private:
  Result<void> connect();
  void try_next_broker();
  Error lost(const Error& error);

  Connection connection_;
  std::vector<BrokerAddress> nodes_;
  std::unique_ptr<WireClient> client_;
  bool has_answered_ = false;
};

// "WHAT: CAUSE; REMEDY" for the error of a response.
Error queue_error(const std::string& what, wire::Code code, const wire::NullableString& message);

template <class Response>
Result<void> check_queue_response(const Result<Response>& response, const std::string& what) {
  if (!response) return response.error();
  if (response->error == wire::Code::none) return {};
  return queue_error(what, response->error, response->message);
}

}  // namespace varve::cli
