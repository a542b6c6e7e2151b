// What the coordinator appends to __consumer_offsets.
#include <algorithm>
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {

void GroupCoordinator::publish_to(OffsetsTopic& topic) {
  const std::lock_guard lock(mutex_);
  std::vector<OffsetsRecord> records;
  for (const auto& [name, entry] : entries_) {
    if (const GroupDescription state = entry.group.describe(true); !state.protocol_type.empty())
      records.push_back(OffsetsRecord::of_group(name, state, entry.group.changed_ms()));
    for (const auto& [partition, stored] : entry.offsets.committed())
      records.push_back(OffsetsRecord::of_offset(name, partition, stored));
  }
  std::ranges::stable_sort(records, {}, &OffsetsRecord::time_ms);
  for (OffsetsRecord& record : records) topic.append(std::move(record));
  published_ = &topic;
}

void GroupCoordinator::publish_offset(const GroupKey& key, const StoredOffset* value) {
  if (published_ == nullptr || key.kind != GroupKey::Kind::offset) return;
  if (value != nullptr)
    return published_->append(OffsetsRecord::of_offset(key.group, key.partition, *value));
  published_->append({OffsetsRecord::offset_key(key.group, key.partition), {}, context_.now_ms()});
}

void GroupCoordinator::publish_group(const std::string& name, const AnyGroup* group) {
  if (published_ == nullptr) return;
  const std::int64_t now = context_.now_ms();
  published_->append(group != nullptr ? OffsetsRecord::of_group(name, group->describe(true), now)
                                      : OffsetsRecord{OffsetsRecord::group_key(name), {}, now});
}

}  // namespace varve::inline v0::stream
