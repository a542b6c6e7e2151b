// Truncations: the history of Log::truncate_suffix, so that readers never mix removed records with
// the records that reuse their offsets.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <limits>
#include <vector>

#include "varve/detail/base/mutex.hpp"
#include "varve/detail/base/process.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Has its own cache line because readers load the count for every record.
class alignas(64) Truncations {
 public:
  // The offsets that a truncation has removed. Only a read-only log needs `old_end`.
  struct Range {
    std::uint64_t end = 0;
    std::uint64_t old_end = 0;
  };

  // `mutex` is the one under which the log's versions are published.
  explicit Truncations(Mutex& mutex) noexcept : mutex_(mutex) {}

  const std::atomic<std::uint64_t>& count() const noexcept { return count_; }

  // The count to start from. Waits for a running truncation, whose caller may still show the old end.
  std::uint64_t completed() const noexcept {
    if (count_.load() == 0) return 0;
    const MutexLock lock(mutex_);
    return all_.size();
  }

  // Allocates what the next add() needs.
  void reserve() {
    const MutexLock lock(mutex_);
    if (all_.size() == all_.capacity()) all_.reserve(2 * all_.size() + 1);
  }

  // The caller lowers the watermarks and publishes the version before it releases the mutex.
  void add(const Range& removed, const MutexLock& /*publishing*/) noexcept {
    all_.push_back({removed.end, removed.old_end, current_readers_});
    current_readers_ = 0;
    count_.store(all_.size());
  }

  // Returns the lowest end of the truncations after the first `seen`, or the greatest number if
  // there are none. Sets `seen` to the current count.
  std::uint64_t lowest_since(std::uint64_t& seen) const noexcept {
    const MutexLock lock(mutex_);
    std::uint64_t lowest = std::numeric_limits<std::uint64_t>::max();
    for (; seen < all_.size(); ++seen) lowest = std::min(lowest, all_[seen].end);
    return lowest;
  }

  // Counts a reader for surviving(), as one whose offset is valid after the first `seen`
  // truncations. One thread at a time.
  class Reading {
   public:
    Reading(Truncations& of, std::uint64_t seen) noexcept : of_(of), seen_(seen) { count(1); }
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;
    ~Reading() {
      if (process_ == process_generation()) count(-1);  // in a forked child the lock may be held
    }

    void move_to(std::uint64_t seen) noexcept {
      if (seen == seen_) return;
      count(-1);
      seen_ = seen;
      count(1);
    }

   private:
    void count(std::int64_t change) noexcept {
      const MutexLock lock(of_.mutex_);
      (seen_ < of_.all_.size() ? of_.all_[seen_].readers : of_.current_readers_) += change;
    }

    Truncations& of_;
    std::uint64_t seen_;
    const std::uint32_t process_ = process_generation();
  };

  // Lowers an offset that a counted reader may have reached in records that were removed since.
  std::uint64_t surviving(std::uint64_t offset) const noexcept {
    const MutexLock lock(mutex_);
    std::int64_t earlier_readers = 0;
    for (const One& one : all_) {
      earlier_readers += one.readers;
      if (earlier_readers != 0 && offset <= one.old_end) offset = std::min(offset, one.end);
    }
    return offset;
  }

 private:
  struct One {
    std::uint64_t end = 0;
    std::uint64_t old_end = 0;
    std::int64_t readers = 0;  // that have handled the earlier truncations, but not this one
  };

  std::atomic<std::uint64_t> count_{0};
  Mutex& mutex_;
  std::vector<One> all_;
  std::int64_t current_readers_ = 0;
};

}  // namespace varve::inline v0::detail
