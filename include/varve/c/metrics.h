/* Metrics. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_METRICS_H
#define VARVE_C_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Skip a metric of another kind; later releases may add some. */
enum { VARVE_METRIC_COUNTER = 0, VARVE_METRIC_GAUGE = 1, VARVE_METRIC_HISTOGRAM = 2 };

/* One metric of one log; docs/reference/metrics.md lists them. The library allocates it. */
typedef struct varve_metric {
  const char* name; /* Such as "varve_records_appended_total". */
  const char* help;
  const char* log; /* The name that was passed with the log. */
  int kind;
  uint64_t value; /* Of a histogram: the number of observations. */

  /* These are 0 or NULL unless it is a histogram. bucket_counts[i] observations took at most
   * bucket_bounds_seconds[i], so the counts are cumulative. The bounds are finite and ascending. */
  double sum_seconds;
  const double* bucket_bounds_seconds;
  const uint64_t* bucket_counts;
  size_t bucket_count;
} varve_metric;

/* A copy of the metrics of some logs. The library allocates it. Any thread may read or free it, and
 * it may outlive the logs. */
typedef struct varve_metrics {
  const varve_metric* const* items; /* Later releases may add some, so find them by name. */
  size_t count;
  const char* prometheus_text; /* The reply to a scrape, in the text format of version 0.0.4. */
} varve_metrics;

typedef struct varve_named_log {
  const char* name; /* UTF-8. It becomes the label "log". */
  const varve_log* log;
} varve_named_log;

/* Copies the metrics of `count` logs, without blocking them. Pass all logs of a scrape in one call,
 * because texts cannot be joined. `logs` may be NULL if `count` is 0. Counters start at 0 when a
 * log is opened. If every log is read-only, there are only the gauges of their state. Sets
 * *metrics, to NULL on an error. Free it with varve_metrics_free.
 * Errors: INVALID_ARGUMENT (two logs have the same name). */
int varve_metrics_collect(const varve_named_log* logs, size_t count, const varve_metrics** metrics);
void varve_metrics_free(const varve_metrics* metrics); /* It may be NULL. */

#ifdef __cplusplus
}
#endif

#endif
