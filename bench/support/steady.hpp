// What the samples of the steady state have in common. Each begins when its log deletes as much as
// it writes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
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

// Sets p99_0_ns, p99_1_ns and so on, for equal parts of the latencies. Reorders each part.
inline void set_timeline(Sample& sample, std::span<double> latencies) {
  constexpr std::size_t parts = 30;
  const std::size_t size = latencies.size() / parts;
  for (std::size_t at = 0; at < parts; ++at) {
    const std::span<double> part = latencies.subspan(at * size, size);
    std::ranges::sort(part);
    sample.set(("p99_" + std::to_string(at) + "_ns").c_str(), part[size * 99 / 100]);
  }
}

}  // namespace bench
