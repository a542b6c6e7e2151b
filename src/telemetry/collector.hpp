// Collector: the HTTP connection to an OTLP receiver.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "varve/result.hpp"
#include "varve/telemetry/tracing.hpp"

namespace varve::inline v0::telemetry {

// For one thread at a time.
class Collector {
 public:
  struct Reply {
    std::string failure{};  // empty on success
    bool retryable = false;
    std::chrono::seconds retry_after{0};
    std::string body{};  // only its beginning, if it is large
  };

  // `options` must have passed check().
  static Result<std::unique_ptr<Collector>> open(const TracingOptions& options);

  virtual ~Collector() = default;

  // Posts `json`. Fails soon after `cancelled` returns true.
  virtual Reply post(const std::string& json, const std::function<bool()>& cancelled) = 0;
};

}  // namespace varve::inline v0::telemetry
