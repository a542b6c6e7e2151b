// kafka::Server: serves a stream::Broker to Kafka clients from the application's process.
//
//   auto broker = varve::stream::Broker::open("data").value();
//   auto server = varve::kafka::Server::start(broker, {.listen = "127.0.0.1:9092"}).value();
//
// docs/reference/kafka-compatibility.md lists the APIs and the differences from Kafka.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "varve/auth/listener_security.hpp"
#include "varve/export.hpp"
#include "varve/kafka/statistics.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::kafka {

struct Limits {
  // At a limit, a connection that has not completed a request is closed to admit a new one. If there
  // is none, the new one is refused.
  std::size_t connections_max = 10'000;
  std::size_t connections_per_host_max = 0;  // 0: no limit

  // A larger Produce request gets an error, and any other closes its connection. From 8 KiB to
  // 1 GiB. Before login the limit is 8 KiB, or 32 KiB with OAUTHBEARER.
  std::size_t request_bytes_max = std::size_t{100} << 20;

  // Memory for the requests in progress, and for the unsent responses, of all connections. While
  // one is used up, large requests wait or fetches return less, and slow peers are disconnected.
  std::size_t request_memory_bytes = 0;   // 0: a share of BrokerOptions::memory_bytes
  std::size_t response_memory_bytes = 0;  // 0: a share of BrokerOptions::memory_bytes

  // Per connection; 0: no limit. Bytes count in both directions, separately for requests with
  // records and for the others. A client that exceeds a rate for more than a second is slowed down,
  // and told so in the response. docs/internals/budgets.md describes how.
  std::uint64_t requests_per_second_max = 0;
  std::uint64_t bytes_per_second_max = 0;

  // A connection is closed if its TLS handshake and login take longer than `login_timeout`, if a
  // request takes longer than `transfer_timeout` to arrive or the peer reads nothing for that long,
  // or after `idle_timeout` without a request. All must be positive.
  std::chrono::milliseconds login_timeout = std::chrono::seconds(10);
  std::chrono::milliseconds transfer_timeout = std::chrono::seconds(60);
  std::chrono::milliseconds idle_timeout = std::chrono::minutes(10);

  // On a single node, CreateTopics accepts a replication factor up to this. Raise it for a tool that
  // insists on 3: the node still keeps one copy, and reports one. A cluster ignores this limit.
  std::uint16_t replication_factor_max = 1;

  // Share consumers that fetch from this server. On average, each may read 100 partitions here.
  std::uint32_t share_sessions_max = 10'000;

  // A client must repeat its SASL login within this time (KIP-368), or its next request closes the
  // connection. 0: no limit; at most ten years. A session also ends when its token expires.
  std::chrono::milliseconds session_lifetime_max{0};

  // AlterClientQuotas refuses to give quotas to more users and client ids than this.
  std::size_t quotas_max = 10'000;

  // Requests of `varve search` in progress. One client may have half of them. 0: no searches.
  std::size_t searches_max = 16;
};

struct ServerOptions {
  // HOST:PORT; port 0 picks a free one. Off loopback, `security` needs TLS and authentication, or
  // `insecure`.
  std::string listen = "127.0.0.1:9092";

  // HOST:PORT, or only HOST, that clients are told to connect to. Set it behind NAT or a port
  // mapping. Empty: the host of `listen`, or for a wildcard the address that the client reached
  // (other nodes of a cluster name the host of this node's cluster address).
  std::string advertise{};

  auth::ListenerSecurity security{};
  Limits limits{};

  // Receives refused connections, failed logins and denied requests. Null: the broker's logger.
  std::shared_ptr<Logger> logger{};

  // Receives every completed request, such as a telemetry::Monitor. May be null.
  std::shared_ptr<stream::RequestObserver> observer{};

  // In a cluster, a client of this server is sent to the servers of the other nodes that have the
  // same name. Give the servers of one node different names.
  std::string listener_name = "kafka";
};

// One listener with one socket thread, one thread that matches topic patterns, and one more if
// `security.access` is set. All members may be called from any thread except from the logger. A broker may have several servers,
// which share its client quotas.
class VARVE_EXPORT Server {
 public:
  // Listens when it returns. Stop the server before closing the broker; until then, clients of a
  // closed broker get retriable errors.
  //
  // Errors: Errc::invalid_argument, or the system's (the port is taken, a certificate is missing).
  static Result<Server> start(stream::Broker& broker, ServerOptions options = {});

  Server(Server&&) noexcept;
  Server& operator=(Server&&) noexcept;
  ~Server();  // stops

  // Answers the requests in progress for up to five seconds, then closes all connections and
  // releases the port. Does nothing the second time.
  void stop() noexcept;

  // The HOST:PORT that it listens on, with the port that the system chose for port 0.
  const std::string& address() const& noexcept;
  const std::string address() const&& { return address(); }

  Statistics statistics() const;

 private:
  class Impl;
  explicit Server(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::kafka
