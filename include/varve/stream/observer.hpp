// RequestObserver: receives the completed requests of a gateway, for metrics and traces.
// telemetry::Monitor implements it; so can an application that has a metrics library of its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "varve/export.hpp"

namespace varve::inline v0::stream {

// The views are valid during the call only.
struct CompletedRequest {
  enum class Kind : std::uint8_t { other, produce, consume };

  // From small, fixed sets, and never text from a client: they become labels.
  std::string_view gateway{};    // "kafka", "grpc", "http" or "json-tcp"
  std::string_view operation{};  // the API, method, route or action
  // Empty on success. Otherwise the protocol's code: "404", "NOT_FOUND", or Kafka's number.
  std::string_view error{};

  Kind kind = Kind::other;
  std::uint64_t request_bytes = 0;
  std::uint64_t response_bytes = 0;
  std::chrono::nanoseconds latency{0};  // until now, including a long poll or a whole stream

  // From the client and not validated; empty if unknown.
  std::string_view topic{};        // the first, if there are several
  std::string_view traceparent{};  // W3C Trace Context
};

class VARVE_EXPORT RequestObserver {
 public:
  RequestObserver() = default;
  RequestObserver(const RequestObserver&) = delete;
  RequestObserver& operator=(const RequestObserver&) = delete;
  virtual ~RequestObserver() = default;

  // Called once per request, on the gateways' threads and concurrently. It must not block.
  virtual void completed(const CompletedRequest& request) noexcept = 0;

  // If false, a gateway may skip the work of finding `topic` and `traceparent`.
  virtual bool is_tracing() const noexcept { return false; }
};

}  // namespace varve::inline v0::stream
