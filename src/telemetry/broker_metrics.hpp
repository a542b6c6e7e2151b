// The metrics of a broker, its topics and its consumer groups.
#pragma once

#include "stream/api/service.hpp"
#include "varve/detail/base/prometheus_text.hpp"
#include "varve/telemetry/monitor.hpp"

namespace varve::inline v0::telemetry {

// Blocks for up to `options.timeout`.
void write_broker_metrics(stream::Service& service, const MetricsOptions& options,
                          detail::PrometheusText& text);

}  // namespace varve::inline v0::telemetry
