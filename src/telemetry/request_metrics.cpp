#include "telemetry/request_metrics.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace varve::inline v0::telemetry {
namespace {

// varve's gateways stay far below these. Beyond them, the label's value is "other".
constexpr std::size_t operations_max = 256;
constexpr std::size_t codes_per_operation_max = 32;

}  // namespace

RequestMetrics::Totals& RequestMetrics::totals_of(const stream::CompletedRequest& request) {
  const auto found = totals_.find(std::tuple(request.gateway, request.operation, request.kind));
  if (found != totals_.end()) return found->second;
  if (totals_.size() >= operations_max) return totals_[Key("other", "other", RequestKind::other)];
  return totals_[Key(request.gateway, request.operation, request.kind)];
}

void RequestMetrics::add(const stream::CompletedRequest& request) {
  const double seconds = std::chrono::duration<double>(request.latency).count();
  const auto bucket = std::lower_bound(bounds.begin(), bounds.end(), seconds) - bounds.begin();
  const std::lock_guard lock(mutex_);
  Totals& totals = totals_of(request);
  ++totals.requests;
  totals.request_bytes += request.request_bytes;
  totals.response_bytes += request.response_bytes;
  totals.seconds += seconds;
  ++totals.buckets[static_cast<std::size_t>(bucket)];
  if (request.error.empty()) return;
  const bool fits =
      totals.errors.size() < codes_per_operation_max || totals.errors.contains(request.error);
  ++totals.errors[std::string(fits ? request.error : "other")];
}

void RequestMetrics::write(detail::PrometheusText& text) const {
  using detail::prometheus_label;
  std::vector<std::pair<std::string, Totals>> rows;
  std::unique_lock lock(mutex_);
  auto snapshot = totals_;
  lock.unlock();
  rows.reserve(snapshot.size());
  for (auto& [key, totals] : snapshot)
    rows.emplace_back(prometheus_label("gateway", std::get<0>(key)) + ',' +
                          prometheus_label("operation", std::get<1>(key)) + ',' +
                          prometheus_label("kind", kind_name(std::get<2>(key))),
                      std::move(totals));

  const auto counter = [&](std::string_view name, std::string_view help,
                           std::uint64_t Totals::*field) {
    text.head(name, help, "counter");
    for (const auto& row : rows) text.sample(name, "", row.first, row.second.*field);
  };
  counter("gateway_requests_total", "Completed requests.", &Totals::requests);
  counter("gateway_request_bytes_total", "Bytes of requests.", &Totals::request_bytes);
  counter("gateway_response_bytes_total", "Bytes of responses.", &Totals::response_bytes);

  constexpr std::string_view errors = "gateway_errors_total";
  text.head(errors, "Requests that ended with an error, by the protocol's code.", "counter");
  for (const auto& [labels, totals] : rows)
    for (const auto& [code, count] : totals.errors)
      text.sample(errors, "", labels + ',' + prometheus_label("code", code), count);

  constexpr std::string_view latency = "gateway_request_seconds";
  text.head(latency, "Time from the start of a request until its response is ready.", "histogram");
  for (const auto& [labels, totals] : rows) {
    std::uint64_t so_far = 0;
    for (std::size_t i = 0; i < totals.buckets.size(); ++i) {
      so_far += totals.buckets[i];
      const std::string bound = i < bounds.size() ? detail::prometheus_number(bounds[i]) : "+Inf";
      text.sample(latency, "_bucket", labels + ',' + prometheus_label("le", bound), so_far);
    }
    text.sample(latency, "_sum", labels, totals.seconds);
    text.sample(latency, "_count", labels, totals.requests);
  }
}

}  // namespace varve::inline v0::telemetry
