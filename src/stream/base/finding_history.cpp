#include "stream/base/finding_history.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::stream {

void FindingHistory::update(Findings& all, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  std::map<FindingKey, Entry> present;
  for (Finding& one : all) {
    FindingKey key = one.key();
    const auto known = entries_.find(key);
    Entry& entry =
        present.try_emplace(std::move(key), known != entries_.end() ? known->second : Entry{now})
            .first->second;
    one.age =
        std::max(one.age, std::chrono::duration_cast<std::chrono::milliseconds>(now - entry.since));
    if (one.age < one.grace && !one.caused_by && !entry.was_error) {
      one.severity = Severity::warning;
      one.remedy = "wait; this is normal while partitions or nodes are added, or leaders change";
    }
    if (one.severity == Severity::error) entry.was_error = true;
  }
  entries_ = std::move(present);
}

}  // namespace varve::inline v0::stream
