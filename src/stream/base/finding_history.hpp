// FindingHistory: since when a node has had each finding of its diagnosis.
#pragma once

#include <map>
#include <mutex>

#include "stream/api/finding.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

// Any thread.
class VARVE_EXPORT FindingHistory {
 public:
  // `all` are all findings at the time `now`. Sets their ages, and makes warnings of those that are
  // within their grace period.
  void update(Findings& all, Clock::time_point now);

 private:
  struct Entry {
    Clock::time_point since{};
    bool was_error = false;  // then it gets no grace period when its cause ends first
  };

  std::mutex mutex_;
  std::map<FindingKey, Entry> entries_;
};

}  // namespace varve::inline v0::stream
