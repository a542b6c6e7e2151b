// Metrics in the text format that Prometheus scrapes.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "varve/export.hpp"
#include "varve/metrics.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0 {

// The metrics of a log, and the name that tells it from the others of the process.
struct LogMetrics {
  std::string log{};  // becomes the label "log"
  Metrics metrics{};
};

enum class MetricKinds : std::uint8_t {
  all,
  gauges,  // how the log is now: all that a process can say of one that another writes
};

// The metrics of all those logs, each under "varve_" and its name in metric_table() or
// histogram_table(), in the text exposition format, version 0.0.4 (Content-Type: text/plain;
// version=0.0.4). Answer a scrape with it. Metrics::compaction_milliseconds is exported as
// compaction_duration_seconds.
VARVE_EXPORT std::string prometheus_text(std::span<const LogMetrics> logs,
                                         MetricKinds kinds = MetricKinds::all);

// How a replicated log fares, as Log::replication() tells it.
struct LogReplication {
  std::string log{};  // becomes the label "log"
  Replication replication{};
};

// The same of replicas, under "varve_replication_", with the label "member", an address, where they
// are of one. What only the leader knows of members is there only where it leads. Goes into one
// answer with the metrics above.
VARVE_EXPORT std::string prometheus_text(std::span<const LogReplication> logs);

}  // namespace varve::inline v0
