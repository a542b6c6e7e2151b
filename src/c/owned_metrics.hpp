// The metrics of some logs as a list, for C and Python.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <deque>
#include <numeric>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "c/convert.hpp"
#include "varve/c/metrics.h"
#include "varve/prometheus.hpp"

namespace varve::inline v0::c {

// Metrics that own what they point to.
class OwnedMetrics : public varve_metrics {
 public:
  OwnedMetrics(std::span<const LogMetrics> logs, MetricKinds kinds)
      : varve_metrics{}, text_(varve::prometheus_text(logs, kinds)) {
    for (std::size_t i = 0; i < bounds_.size(); ++i)
      bounds_[i] = std::chrono::duration<double>(Histogram::bound(i)).count();
    for (const LogMetrics& one : logs) add_log(keep(one.log), one.metrics, kinds);
    pointers_ = pointers_to(views_);
    items = pointers_.data();
    count = pointers_.size();
    prometheus_text = text_.c_str();
  }
  OwnedMetrics(const OwnedMetrics&) = delete;
  OwnedMetrics& operator=(const OwnedMetrics&) = delete;

 private:
  const char* keep(std::string_view string) { return strings_.emplace_back(string).c_str(); }

  varve_metric& add(const char* log, std::string_view name, std::string_view help, int kind) {
    varve_metric& metric = views_.emplace_back();
    metric.name = keep("varve_" + std::string(name));
    metric.help = keep(help);
    metric.log = log;
    metric.kind = kind;
    return metric;
  }

  void add_log(const char* log, const Metrics& from, MetricKinds kinds) {
    for (const MetricInfo& info : metric_table()) {
      if (kinds == MetricKinds::gauges && (!info.gauge || info.own)) continue;
      const int kind = info.gauge ? VARVE_METRIC_GAUGE : VARVE_METRIC_COUNTER;
      add(log, info.name, info.help, kind).value = from.*info.field;
    }
    if (kinds == MetricKinds::gauges) return;
    for (const HistogramInfo& info : histogram_table()) {
      const Histogram& histogram = from.*info.field;
      auto& cumulative = counts_.emplace_back();
      std::partial_sum(histogram.counts.begin(), histogram.counts.end(), cumulative.begin());
      varve_metric& metric = add(log, info.name, info.help, VARVE_METRIC_HISTOGRAM);
      metric.value = cumulative.back();
      metric.sum_seconds = static_cast<double>(histogram.sum_nanoseconds) / 1e9;
      metric.bucket_bounds_seconds = bounds_.data();
      metric.bucket_counts = cumulative.data();
      metric.bucket_count = bounds_.size();
    }
  }

  const std::string text_;
  std::array<double, Histogram::bounds_count> bounds_{};
  // Deques, because their elements never move.
  std::deque<std::string> strings_;
  std::deque<decltype(Histogram::counts)> counts_;
  std::vector<varve_metric> views_;
  std::vector<const varve_metric*> pointers_;
};

}  // namespace varve::inline v0::c
