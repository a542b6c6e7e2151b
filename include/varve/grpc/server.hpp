// grpc::Server: serves a stream::Broker to gRPC clients from the application's process.
//
//   auto broker = varve::stream::Broker::open("data").value();
//   auto server = varve::grpc::Server::start(broker, {.listen = "127.0.0.1:9094"}).value();
//
// The schema is varve/v1/broker.proto. docs/broker/grpc.md describes its use.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "varve/auth/listener_security.hpp"
#include "varve/export.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::grpc {

struct Limits {
  // Further connections are closed at once.
  std::size_t connections_max = 10'000;
  std::size_t connections_per_host_max = 0;  // 0: no limit

  // Calls in progress, including open streams. Further ones get RESOURCE_EXHAUSTED.
  std::size_t calls_max = 10'000;

  // A larger request message gets RESOURCE_EXHAUSTED. From 1 KiB to 1 GiB.
  std::size_t request_bytes_max = std::size_t{4} << 20;

  // gRPC's buffers for all connections, at least `request_bytes_max`. Beyond it, gRPC cancels calls.
  std::size_t request_memory_bytes = 0;  // 0: a share of BrokerOptions::memory_bytes

  // Memory for the unsent responses of all calls. While it is used up, responses are small, and
  // calls whose client has read nothing for `transfer_timeout` are cancelled.
  std::size_t response_memory_bytes = 0;  // 0: a share of BrokerOptions::memory_bytes

  // Request messages from one IP address; 0: no limit. Further ones get RESOURCE_EXHAUSTED.
  std::uint64_t requests_per_second_max = 0;

  // A connection is closed if its handshake takes longer than `login_timeout`, or after
  // `idle_timeout` without a call. A call other than ProduceStream is cancelled if its request takes
  // longer than `transfer_timeout` to arrive. All must be positive.
  std::chrono::milliseconds login_timeout = std::chrono::seconds(10);
  std::chrono::milliseconds transfer_timeout = std::chrono::seconds(60);
  std::chrono::milliseconds idle_timeout = std::chrono::minutes(10);
};

struct ServerOptions {
  // HOST:PORT; port 0 picks a free one. Off loopback, `security` needs TLS and authentication, or
  // `insecure`.
  std::string listen = "127.0.0.1:9094";

  // The HOST:PORT that GetServers returns. Empty: the bound address, with this machine's name in
  // place of a wildcard.
  std::string advertise{};

  // TlsVersion::tls1_3 is refused as a minimum, because gRPC cannot enforce it.
  auth::ListenerSecurity security{};
  Limits limits{};

  // Receives refused connections, failed logins and denied requests. Null: the broker's logger.
  std::shared_ptr<Logger> logger{};

  // Receives every call, or every response of a stream, for metrics and traces.
  std::shared_ptr<stream::RequestObserver> observer{};
};

// One listener, with a thread of its own and gRPC's thread pools; a call needs no thread. All members
// may be called from any thread except from the logger. A broker may have several servers.
class VARVE_EXPORT Server {
 public:
  // Listens when it returns. Stop the server before closing the broker; until then, clients of a
  // closed broker get UNAVAILABLE.
  //
  // Errors: Errc::invalid_argument, or the system's (the port is taken, a certificate is missing).
  static Result<Server> start(stream::Broker& broker, ServerOptions options = {});

  Server(Server&&) noexcept;
  Server& operator=(Server&&) noexcept;
  ~Server();  // stops

  // Releases the port, answers the requests in progress for up to five seconds, and closes all
  // connections. Streams end with UNAVAILABLE. Does nothing the second time.
  void stop() noexcept;

  // The HOST:PORT that it listens on, with the port that the system chose for port 0.
  const std::string& address() const& noexcept;
  const std::string address() const&& { return address(); }

 private:
  class Impl;
  explicit Server(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::grpc
