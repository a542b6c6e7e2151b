// The metrics of a cluster, as one of its nodes sees it.
#pragma once

#include "stream/api/service.hpp"
#include "varve/detail/base/prometheus_text.hpp"

namespace varve::inline v0::telemetry {

// Writes nothing for a single node.
void write_cluster_metrics(const stream::Service& service, detail::PrometheusText& text);

}  // namespace varve::inline v0::telemetry
