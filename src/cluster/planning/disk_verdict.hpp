// Judges a node's disk by comparison with the others. Pure functions.
#pragma once

#include <algorithm>
#include <chrono>
#include <vector>

#include "stream/api/health.hpp"

namespace varve::inline v0::cluster {

using Micros = std::chrono::microseconds;

struct DiskReading {
  Micros sync{0};     // the median of the last syncs
  Micros waiting{0};  // for the last or the running one

  Micros latency() const { return std::max(sync, waiting); }
};

inline stream::NodeCondition full_disk_condition() {
  return {stream::Health::disk_full, "its disk is full; delete records or add space"};
}

// The latency within which a majority of the nodes syncs. `all` is not empty.
inline Micros majority_latency(std::vector<Micros> all) {
  std::ranges::sort(all);
  return all[all.size() / 2];
}

// Moving work away helps only if a majority is faster. A slow disk must get twice as good as the
// limits, so that the state does not flap.
inline stream::Health judge_disk(const DiskReading& own, Micros majority, bool was_slow) {
  using namespace std::chrono_literals;
  if (own.waiting >= std::clamp<Micros>(4 * majority, 5s, 20s)) return stream::Health::disk_hung;
  const Micros limit = std::max<Micros>(4 * majority, 100ms) / (was_slow ? 2 : 1);
  return own.latency() >= limit ? stream::Health::disk_slow : stream::Health::up;
}

}  // namespace varve::inline v0::cluster
