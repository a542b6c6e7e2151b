// Truncations: the history of Log::truncate_suffix, so that readers never mix removed records with
// the records that reuse their offsets.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <mutex>
#include <utility>
#include <vector>

namespace varve::inline v0::detail {

// Thread-safe. Has its own cache line because readers load the count for every record.
class alignas(64) Truncations {
 public:
  const std::atomic<std::uint64_t>& count() const noexcept { return count_; }

  // The count to start from. Waits for a running truncation, whose caller may still show the old end.
  std::uint64_t completed() const noexcept {
    if (count_.load() == 0) return 0;
    const std::lock_guard lock(mutex_);
    return ends_.size();
  }

  // Records a truncation at `end`. The caller lowers the watermarks and publishes the segment list
  // before it releases the returned lock.
  std::unique_lock<std::mutex> add(std::uint64_t end) {
    std::unique_lock lock(mutex_);
    ends_.push_back(end);
    count_.store(ends_.size());
    return lock;
  }

  // Returns the lowest end of the truncations after the first `seen`, or the greatest number if
  // there are none. Sets `seen` to the current count.
  std::uint64_t lowest_since(std::uint64_t& seen) const noexcept {
    const std::lock_guard lock(mutex_);
    const auto first =
        ends_.begin() + static_cast<std::ptrdiff_t>(std::exchange(seen, ends_.size()));
    return first == ends_.end() ? std::numeric_limits<std::uint64_t>::max()
                                : *std::min_element(first, ends_.end());
  }

 private:
  std::atomic<std::uint64_t> count_{0};
  mutable std::mutex mutex_;
  std::vector<std::uint64_t> ends_;
};

}  // namespace varve::inline v0::detail
