// Counters: what an open log counts for Log::metrics().
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "varve/metrics.hpp"

namespace varve::inline v0::detail {

// One thread at a time adds to it, under a lock, and any thread reads.
class Counter {
 public:
  void add(std::uint64_t n) noexcept {
    value_.store(value_.load(std::memory_order_relaxed) + n, std::memory_order_relaxed);
  }
  std::uint64_t get() const noexcept { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

// A Histogram that any thread adds to and any reads.
class LiveHistogram {
 public:
  void add(std::chrono::nanoseconds took) noexcept {
    counts_[Histogram::bucket_of(took)].fetch_add(1, std::memory_order_relaxed);
    sum_.fetch_add(static_cast<std::uint64_t>(took.count()), std::memory_order_relaxed);
  }
  Histogram get() const noexcept {
    Histogram now;
    for (std::size_t i = 0; i < counts_.size(); ++i)
      now.counts[i] = counts_[i].load(std::memory_order_relaxed);
    now.sum_nanoseconds = sum_.load(std::memory_order_relaxed);
    return now;
  }

 private:
  std::array<std::atomic<std::uint64_t>, Histogram::bounds_count + 1> counts_{};
  std::atomic<std::uint64_t> sum_{0};
};

struct Counters {
  Counter records;
  Counter bytes;
  Counter batches;
  Counter bytes_before_compression;
  Counter bytes_after_compression;
  std::atomic<std::uint64_t> refused{0};
  LiveHistogram sync_time;
  LiveHistogram durable_append_time;
  Counter rolled;
  std::atomic<std::uint64_t> removed{0};
  Counter dropped;
  std::atomic<std::uint64_t> stalls{0};
  std::atomic<std::uint64_t> compactions{0};
  std::atomic<std::uint64_t> compactions_failed{0};
  std::atomic<std::uint64_t> compaction_records{0};
  std::atomic<std::uint64_t> compaction_bytes{0};
  std::atomic<std::uint64_t> compaction_map_bytes{0};  // of the last pass
  std::atomic<std::uint64_t> compaction_ms{0};         // likewise
};

}  // namespace varve::inline v0::detail
