// http::Server: serves a stream::Broker as JSON over HTTP/1.1, with a web console.
//
//   auto broker = varve::stream::Broker::open("data").value();
//   auto server = varve::http::Server::start(broker, {.listen = "127.0.0.1:8080"}).value();
//
// docs/broker/http.md describes the routes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "varve/auth/listener_security.hpp"
#include "varve/export.hpp"
#include "varve/http/limits.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::http {

struct ServerOptions {
  // HOST:PORT; port 0 picks a free one. Off loopback, `security` needs TLS and authentication, or
  // `insecure`.
  std::string listen = "127.0.0.1:8080";

  // With any `mechanisms`, clients without a certificate use HTTP Basic authentication.
  auth::ListenerSecurity security{};
  Limits limits{};

  // More names, without ports, to accept in the Host header; "*" accepts all. Always accepted are IP
  // addresses, localhost, the host of `listen` and, off loopback, names without a dot. With TLS and
  // an empty list, the client's check of the certificate replaces this one.
  std::vector<std::string> hosts{};

  // Other origins whose pages may use the server, such as "https://app.example.com".
  std::vector<std::string> origins{};

  // Returns the body of GET /metrics in Prometheus's text format. It is called on a thread of its
  // own, one call at a time, and may block; stop() waits for it. Empty: the route returns 404.
  std::function<std::string()> metrics{};

  // Receives refused connections, failed logins and denied requests. Null: the broker's logger.
  std::shared_ptr<Logger> logger{};

  // Receives every completed request, for metrics and traces. May be null.
  std::shared_ptr<stream::RequestObserver> observer{};
};

// One listener with one socket thread and two threads that parse and format JSON. All members may be
// called from any thread except from the logger. A broker may have several servers.
class VARVE_EXPORT Server {
 public:
  // Listens when it returns. Stop the server before closing the broker; until then, clients of a
  // closed broker get status 503.
  //
  // Errors: Errc::invalid_argument, or the system's (the port is taken, a certificate is missing).
  static Result<Server> start(stream::Broker& broker, const ServerOptions& options = {});

  Server(Server&&) noexcept;
  Server& operator=(Server&&) noexcept;
  ~Server();  // stops

  // Ends event streams, completes the requests in progress for up to five seconds, then closes all
  // connections and releases the port. Does nothing the second time.
  void stop() noexcept;  // NOLINT(bugprone-exception-escape)

  // The HOST:PORT that it listens on, with the port that the system chose for port 0.
  const std::string& address() const& noexcept;
  const std::string address() const&& { return address(); }

 private:
  struct Impl;
  explicit Server(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::http
