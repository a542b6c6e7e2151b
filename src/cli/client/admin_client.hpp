// AdminClient: the requests that any node serves. It outlasts a fail-over or a restart of the broker.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "wire_client.hpp"

namespace varve::cli {

// Whether a request can succeed later without a change.
inline bool is_passing(wire::Code code) {
  return stream::is_retriable(code) || code == wire::Code::broker_not_available;
}

class AdminClient {
 public:
  explicit AdminClient(Connection connection) : connection_(std::move(connection)) {}

  // Sends any request once. The result may have error codes.
  template <class Request>
  Result<typename Request::Response> send(const Request& request, int version) {
    VARVE_CLI_TRY(connect());
    auto response = client_->call(request, version);
    if (!response) return lost(response.error(), Request::api);
    has_answered_ = true;
    return response;
  }

  // The same for one of varve's own.
  template <class Request>
  Result<typename Request::Response> ask_once(const Request& request) {
    auto response = send(request, 0);
    // During an upgrade, some nodes do not know the request.
    for (std::size_t left = connection_.brokers.size() - 1;
         left > 0 && !response && may_be_too_old(response.error()); --left)
      response = send(request, 0);
    if (response && is_passing(response->error)) try_next_broker();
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

  // Asks for the cluster's nodes, which serve the requests while no given broker can be reached.
  void learn_nodes();
  // The broker that is in use comes first.
  const Connection& connection() const { return connection_; }

 private:
  Result<void> connect();
  void try_next_broker();
  bool may_be_too_old(const Error& error) const;
  Error lost(const Error& error, const wire::Api& api);

  Connection connection_;
  std::vector<BrokerAddress> nodes_;
  std::unique_ptr<WireClient> client_;
  bool has_answered_ = false;
};

// Adds --json and the connection flags to `command`, and makes `run` its action.
template <class Request>
void on_admin_client(Command& command, const Request& request,
                     Result<void> (*run)(AdminClient&, const Request&, Report&)) {
  on_request(command, [&request, run](const Connection& connection, Report& report) {
    AdminClient client(connection);
    return run(client, request, report);
  });
}

// A number of a report, or null for one that is unknown.
inline Json known_json(std::int64_t number) { return number < 0 ? Json() : Json(number); }

}  // namespace varve::cli
