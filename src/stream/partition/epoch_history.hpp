// EpochHistory: the leader epochs of a partition on a single node, whose log does not store them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace varve::inline v0::stream {

struct EpochHistory {
  std::vector<std::int64_t> starts{};  // the first offsets of the epochs from 1 on, ascending

  std::int32_t current() const { return static_cast<std::int32_t>(starts.size()); }
  std::int32_t epoch_at(std::int64_t offset) const {
    return static_cast<std::int32_t>(std::ranges::upper_bound(starts, offset) - starts.begin());
  }
  void truncate(std::int64_t end) {
    for (std::int64_t& start : starts) start = std::min(start, end);
  }
  friend bool operator==(const EpochHistory&, const EpochHistory&) = default;
};

}  // namespace varve::inline v0::stream
