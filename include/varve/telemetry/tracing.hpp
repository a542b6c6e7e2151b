// The settings of the OpenTelemetry trace export.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::telemetry {

struct VARVE_EXPORT TracingOptions {
  // The http:// or https:// URL of an OTLP/HTTP receiver. A URL without a path gets /v1/traces.
  // Empty: no tracing.
  std::string endpoint{};
  std::map<std::string, std::string> headers{};  // sent with each export, such as an API key
  std::filesystem::path ca_file{};               // in PEM format; empty: the system's authorities
  std::string service_name = "varve";

  // The share of the requests without a valid traceparent that start a trace, from 0 to 100. The
  // sampled flag of a traceparent decides for its request.
  std::uint32_t sample_percent = 100;

  // Spans that wait for export; at least 2. Further spans are dropped and counted. Spans that start
  // a trace may fill only half of the queue, so that they do not displace those that continue one.
  std::size_t queue_spans_max = 8192;

  // The longest that a span waits for a batch to fill, and the first delay before a retry.
  std::chrono::milliseconds interval = std::chrono::seconds(1);
  std::chrono::milliseconds timeout = std::chrono::seconds(10);  // of one export request
  // The time for the last spans when tracing stops; may be 0. It is not used if the latest export
  // has failed.
  std::chrono::milliseconds shutdown_timeout = std::chrono::milliseconds(500);

  // Returns Errc::invalid_argument with the name of the field at fault. No message quotes the
  // endpoint or a header's value.
  Result<void> check() const;
};

}  // namespace varve::inline v0::telemetry
