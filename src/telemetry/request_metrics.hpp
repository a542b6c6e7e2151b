// RequestMetrics: the totals of the gateways' requests, by gateway and operation.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <tuple>

#include "telemetry/span.hpp"
#include "varve/detail/base/prometheus_text.hpp"

namespace varve::inline v0::telemetry {

// Any thread.
class RequestMetrics {
 public:
  void add(const stream::CompletedRequest& request);
  void write(detail::PrometheusText& text) const;

 private:
  // Inclusive upper bounds in seconds. One more bucket holds the rest.
  static constexpr std::array bounds{0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025,
                                     0.05,   0.1,     0.25,   0.5,   1.0,    2.5,   5.0,  10.0};

  struct Totals {
    std::uint64_t requests = 0;
    std::uint64_t request_bytes = 0;
    std::uint64_t response_bytes = 0;
    double seconds = 0;
    std::array<std::uint64_t, bounds.size() + 1> buckets{};  // not cumulative
    std::map<std::string, std::uint64_t, std::less<>> errors{};
  };
  using Key = std::tuple<std::string, std::string, RequestKind>;  // gateway, operation
  // Compares as views, so that a lookup copies nothing.
  struct KeyOrder {
    using View = std::tuple<std::string_view, std::string_view, RequestKind>;
    using is_transparent = void;  // NOLINT(readability-identifier-naming)
    bool operator()(const View& a, const View& b) const { return a < b; }
  };

  Totals& totals_of(const stream::CompletedRequest& request);

  mutable std::mutex mutex_;
  std::map<Key, Totals, KeyOrder> totals_;
};

}  // namespace varve::inline v0::telemetry
