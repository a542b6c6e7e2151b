// UnsyncedWindow: keeps what a partition acknowledges from the page cache within its FlushLimits.
#pragma once

#include <cstdint>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {

class UnsyncedWindow {
 public:
  struct Append {
    std::int64_t end = 0;  // an offset
    std::uint64_t bytes = 0;
    Clock::time_point time{};
  };

  explicit UnsyncedWindow(FlushLimits limits = {}) : limits_(limits) {}

  // Returns false if the append must wait for a sync. The log is synced below `durable`.
  bool admit(const Append& append, std::int64_t durable) {
    // A replica's log may have been truncated since it last led.
    std::erase_if(runs_,
                  [&](const Append& run) { return run.end <= durable || run.end >= append.end; });
    if (runs_.empty() ||
        !fits(runs_.back().bytes * steps, (append.time - runs_.back().time) * steps))
      runs_.push_back({.time = append.time});
    runs_.back().end = append.end;
    runs_.back().bytes += append.bytes;
    std::uint64_t bytes = 0;
    for (const Append& run : runs_) bytes += run.bytes;
    return fits(bytes, append.time - runs_.front().time);
  }

 private:
  // A run spans this fraction of the limits, and counts until all of it is synced.
  static constexpr unsigned steps = 16;

  bool fits(std::uint64_t bytes, Clock::duration age) const {
    return bytes <= limits_.bytes &&
           (limits_.delay == Millis(0) || std::chrono::ceil<Millis>(age) <= limits_.delay);
  }

  FlushLimits limits_;
  std::vector<Append> runs_;  // each has the time of its first append
};

}  // namespace varve::inline v0::stream
