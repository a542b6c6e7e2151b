// The limits of http::Server and http::JsonServer.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "varve/export.hpp"

namespace varve::inline v0::http {

// All must be positive, except where 0 has a meaning.
struct Limits {
  // At a limit, a connection that has not logged in is closed to admit a new one. If there is none,
  // the new one is refused.
  std::size_t connections_max = 10'000;
  std::size_t connections_per_host_max = 0;  // 0: no limit

  // The body of an HTTP request, or a line of JsonServer. At most 1 GiB.
  std::size_t request_bytes_max = std::size_t{16} << 20;

  // Memory for the requests in progress of all connections. Beyond it, large requests are refused.
  std::size_t request_memory_bytes = 0;  // 0: a share of BrokerOptions::memory_bytes
  // Memory for unsent responses and events. Beyond it, reads wait and clients that have stopped
  // reading are disconnected.
  std::size_t response_memory_bytes = 0;  // 0: a share of BrokerOptions::memory_bytes

  // Per IP address; 0: no limit. Further requests are refused.
  std::uint64_t requests_per_second_max = 0;

  // A connection is closed if its TLS handshake and login, or the headers of a request, take longer
  // than `login_timeout`; if a body takes longer than `transfer_timeout` to arrive or the peer reads
  // nothing for that long; or after `idle_timeout` without a request.
  std::chrono::milliseconds login_timeout = std::chrono::seconds(10);
  std::chrono::milliseconds transfer_timeout = std::chrono::seconds(60);
  std::chrono::milliseconds idle_timeout = std::chrono::minutes(10);

  // Search requests in progress. One client may have half of them. 0: no searches. Only for HTTP.
  std::size_t searches_max = 16;
};

}  // namespace varve::inline v0::http
