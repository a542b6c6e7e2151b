// Metrics, as the C API lists them.
#include <span>
#include <vector>

#include "arguments.hpp"
#include "binding.hpp"
#include "c/owned_metrics.hpp"
#include "module.hpp"
#include "varve/detail/base/log_handle.hpp"

namespace varve::inline v0::python {
namespace {

Metrics metrics_of(const SharedLog& log) {
  detail::check_here(*log).value();  // a forked child would get zeros
  return without_gil([&] { return log->metrics(); });
}

MetricKinds kinds_for(bool has_writer) {
  return has_writer ? MetricKinds::all : MetricKinds::gauges;
}

Ref metric_to_python(const varve_metric* metric) {
  const auto number = [](auto value) { return to_python(value); };
  return tuple_of(to_str(metric->name), metric->kind, to_str(metric->help), metric->value,
                  metric->sum_seconds,
                  list_of(std::span(metric->bucket_bounds_seconds, metric->bucket_count), number),
                  list_of(std::span(metric->bucket_counts, metric->bucket_count), number));
}

Ref list_metrics(const SharedLog& log, bool is_writer) {
  const LogMetrics one{{}, metrics_of(log)};
  const c::OwnedMetrics all({&one, 1}, kinds_for(is_writer));
  return list_of(std::span(all.items, all.count), metric_to_python);
}

// `logs` is a tuple of names and logs, in pairs.
Ref scrape_text(PyObject* logs, bool has_writer) {
  std::vector<LogMetrics> copies;
  for (Py_ssize_t i = 0, count = PyTuple_Size(logs); i < count; ++i) {
    PyObject* const pair = PyTuple_GetItem(logs, i);
    const Ref name = call(PySequence_GetItem, pair, 0);
    const Ref log = call(PySequence_GetItem, pair, 1);
    copies.push_back({to_text(name.get()), metrics_of(unbox<SharedLog>(log.get()))});
  }
  return to_str(without_gil([&] { return prometheus_text(copies, kinds_for(has_writer)); }));
}

}  // namespace

void add_metrics(PyObject* module) {
  add_function<list_metrics>(module, "metrics");
  add_function<scrape_text>(module, "prometheus_text");
}

}  // namespace varve::inline v0::python
