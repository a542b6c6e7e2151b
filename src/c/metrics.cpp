// The functions of varve/c/metrics.h.
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "c/handle.hpp"
#include "c/owned_metrics.hpp"
#include "c/status.hpp"
#include "varve/prometheus.hpp"

namespace varve::inline v0::c {
namespace {

int collect_named(std::span<const varve_named_log> logs, const varve_metrics** metrics) {
  std::vector<LogMetrics> copies;
  std::set<std::string_view> names;
  MetricKinds kinds = MetricKinds::gauges;
  for (const auto& [name, log] : logs) {
    if (name == nullptr || log == nullptr)
      return fail_null("varve_metrics_collect", "each name and log");
    if (!names.insert(name).second)
      return fail(Error(Errc::invalid_argument,
                        "two logs have the name '" + std::string(name) + "'; give each its own"));
    if (log->access == Access::read_write) kinds = MetricKinds::all;
    copies.push_back({name, log->log.metrics()});
  }
  *metrics = new OwnedMetrics(copies, kinds);
  return VARVE_OK;
}

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_metrics_collect(const varve_named_log* logs, size_t count,
                                         const varve_metrics** metrics) {
  if (metrics != nullptr) *metrics = nullptr;
  if ((logs == nullptr && count != 0) || metrics == nullptr)
    return c::fail_null(__func__, "logs and metrics");
  return c::shielded([&] { return c::collect_named({logs, count}, metrics); });
}

VARVE_C_EXPORT void varve_metrics_free(const varve_metrics* metrics) {
  delete static_cast<const c::OwnedMetrics*>(metrics);
}
