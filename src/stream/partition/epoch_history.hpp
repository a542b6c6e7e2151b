// EpochHistory: the leader epochs of a partition on a single node, whose log does not store them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

namespace varve::inline v0::stream {

struct EpochHistory {
  struct Start {
    std::int32_t epoch = 0;
    std::int64_t offset = 0;
    friend bool operator==(const Start&, const Start&) = default;
  };
  std::vector<Start> starts{};  // of the epochs after 0; both fields ascend

  std::int32_t current() const { return starts.empty() ? 0 : starts.back().epoch; }
  std::int32_t epoch_at(std::int64_t offset) const {
    return epoch_before(std::ranges::upper_bound(starts, offset, {}, &Start::offset));
  }
  // The last epoch up to `epoch`, which is below current(), and the offset at which it ended.
  std::pair<std::int32_t, std::int64_t> end_of(std::int32_t epoch) const {
    const auto next = std::ranges::upper_bound(starts, epoch, {}, &Start::epoch);
    return {epoch_before(next), next->offset};
  }

  void begin(std::int64_t offset, std::int32_t epoch_min = 0) {
    starts.push_back({std::max(current() + 1, epoch_min), offset});
  }
  void truncate(std::int64_t end) {
    for (Start& start : starts) start.offset = std::min(start.offset, end);
  }
  friend bool operator==(const EpochHistory&, const EpochHistory&) = default;

 private:
  std::int32_t epoch_before(std::vector<Start>::const_iterator next) const {
    return next == starts.begin() ? 0 : std::prev(next)->epoch;
  }
};

}  // namespace varve::inline v0::stream
