// telemetry::Monitor: Prometheus metrics and OpenTelemetry traces of a broker and its gateways.
//
//   auto monitor = varve::telemetry::Monitor::start(broker).value();
//   auto server = varve::kafka::Server::start(broker, {.observer = monitor}).value();
//   std::string page = monitor->metrics();
//
// docs/operations/health.md describes the setup, docs/reference/metrics.md the metrics.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "varve/export.hpp"
#include "varve/logger.hpp"
#include "varve/result.hpp"
#include "varve/stream/broker.hpp"
#include "varve/stream/observer.hpp"
#include "varve/telemetry/tracing.hpp"

namespace varve::inline v0::telemetry {

struct MetricsOptions {
  // The most series of each metric that has a topic, partition or group as a label. The topics that
  // sort first are kept, and the groups that were used last. 0 leaves these metrics out.
  std::size_t series_max = 10'000;

  // How long metrics() waits for partitions, which may be recovering or on a stalled disk. After
  // that it returns the rest. Must be positive.
  std::chrono::milliseconds timeout = std::chrono::seconds(5);
};

struct MonitorOptions {
  MetricsOptions metrics{};
  TracingOptions tracing{};

  // Receives failures of the trace export. Null: the broker's logger.
  std::shared_ptr<Logger> logger{};
};

// Give it to each gateway as its `observer`. All members may be called from any thread except from
// the logger. It does not keep the broker open, and has one thread if tracing is on.
class VARVE_EXPORT Monitor : public stream::RequestObserver {
 public:
  // Does not contact the collector. Errors: Errc::invalid_argument, or the system's.
  static Result<std::shared_ptr<Monitor>> start(stream::Broker& broker,
                                                MonitorOptions options = {});

  // All metrics in Prometheus's text format, version 0.0.4. They name every topic and group, so
  // restrict who may read them. Blocks for up to MetricsOptions::timeout.
  virtual std::string metrics() const = 0;

  // Appends the result of `source` to every later metrics(), which calls it. It returns whole
  // metrics in the same format, with names of its own.
  virtual void add_metrics(std::function<std::string()> source) = 0;

  // Sends the queued spans for up to TracingOptions::shutdown_timeout, then ends tracing. Metrics
  // keep working. The destructor does the same.
  virtual void stop() noexcept = 0;
};

}  // namespace varve::inline v0::telemetry
