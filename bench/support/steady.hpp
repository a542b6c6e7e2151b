// What the samples of the steady state have in common. Each begins when its log deletes as much as
// it writes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "support/sample.hpp"

namespace bench {

inline double steady_seconds() { return quick() ? 2 : 20; }
inline std::uint64_t kept_bytes() { return quick() ? 128u << 20 : 256u << 20; }

// Sorts the latencies, which are in ns. The range of Latencies ends at about a second.
inline void set_percentiles(Sample& sample, std::vector<double>& latencies) {
  std::ranges::sort(latencies);
  sample.set("p50_ns", latencies[latencies.size() / 2]);
  sample.set("p99_ns", latencies[latencies.size() * 99 / 100]);
  sample.set("p999_ns", latencies[latencies.size() * 999 / 1000]);
  sample.set("max_ns", latencies.back());
}

}  // namespace bench
