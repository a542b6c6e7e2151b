#include "stream/partition/partition_findings.hpp"

#include <fmt/format.h>

namespace varve::inline v0::stream {

void PartitionFindings::fail(std::string_view task, const Check& check, const Error& error,
                             const char* remedy) {
  const std::string why = error.message();
  Finding finding(check,
                  fmt::format("{} fails in partition {} of '{}': {}", task, id_.partition,
                              id_.topic, why.substr(0, why.find('\n'))),
                  remedy, {id_.topic, id_.partition});
  const std::lock_guard lock(mutex_);
  by_task_.insert_or_assign(std::string(task), std::move(finding));
  publish();
}

void PartitionFindings::recover(std::string_view task) {
  const std::lock_guard lock(mutex_);
  const auto found = by_task_.find(task);
  if (found == by_task_.end()) return;
  by_task_.erase(found);
  publish();
}

bool PartitionFindings::is_failing(std::string_view task) const {
  const std::lock_guard lock(mutex_);
  return by_task_.contains(task);
}

void PartitionFindings::clear() {
  const std::lock_guard lock(mutex_);
  by_task_.clear();
  publish();
}

// The caller holds mutex_.
void PartitionFindings::publish() {
  Findings all;
  all.reserve(by_task_.size());
  for (const auto& [task, finding] : by_task_) all.push_back(finding);
  slot_.set(std::move(all));
}

}  // namespace varve::inline v0::stream
