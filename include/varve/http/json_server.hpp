// http::JsonServer: serves a stream::Broker over TCP, with one JSON request or reply per line.
// docs/broker/http.md describes the requests.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "varve/auth/listener_security.hpp"
#include "varve/export.hpp"
#include "varve/http/limits.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::http {

struct JsonServerOptions {
  // HOST:PORT; port 0 picks a free one. Off loopback, `security` needs TLS and authentication, or
  // `insecure`.
  std::string listen = "127.0.0.1:9090";

  // The topic of requests that name none.
  std::string topic = "logs";

  // With any `mechanisms`, clients without a certificate must begin with the action "login".
  auth::ListenerSecurity security{};
  Limits limits{.request_bytes_max = std::size_t{1} << 20};

  // Receives refused connections, failed logins and denied requests. Null: the broker's logger.
  std::shared_ptr<Logger> logger{};

  // Receives every completed request, for metrics and traces. May be null.
  std::shared_ptr<stream::RequestObserver> observer{};
};

// Threads, errors and stopping are as for http::Server.
class VARVE_EXPORT JsonServer {
 public:
  static Result<JsonServer> start(stream::Broker& broker, const JsonServerOptions& options = {});

  JsonServer(JsonServer&&) noexcept;
  JsonServer& operator=(JsonServer&&) noexcept;
  ~JsonServer();  // stops

  void stop() noexcept;  // NOLINT(bugprone-exception-escape)

  // The HOST:PORT that it listens on, with the port that the system chose for port 0.
  const std::string& address() const& noexcept;
  const std::string address() const&& { return address(); }

 private:
  struct Impl;
  explicit JsonServer(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::http
