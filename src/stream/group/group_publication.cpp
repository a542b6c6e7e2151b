// What the coordinator appends to __consumer_offsets.
#include <algorithm>
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {

void GroupCoordinator::publish_to(OffsetsTopic& topic) {
  const std::lock_guard lock(mutex_);
  std::vector<OffsetsRecord> records;
  std::uint64_t size = 0;
  const auto add = [&](OffsetsRecord record) {
    size += OffsetsLog::memory_bytes(records.emplace_back(std::move(record)));
  };
  const auto add_group = [&](const std::string& name, const Entry& entry) {
    if (const GroupDescription state = entry.group.describe(true); !state.protocol_type.empty())
      add(OffsetsRecord::of_group(name, state, entry.group.changed_ms()));
    for (const auto& [partition, stored] : entry.offsets.committed())
      add(OffsetsRecord::of_offset(name, partition, stored));
  };
  for (const auto& [name, entry] : entries_) add_group(name, entry);
  std::multimap<std::int64_t, const std::string*, std::greater<>> newest;
  for (const auto& [name, packed] : packed_) newest.emplace(packed.used_ms, &name);
  for (auto next = newest.begin(); next != newest.end() && size < topic.bytes_max() / 2; ++next)
    add_group(*next->second, read_packed(*next->second, 0));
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

void GroupCoordinator::publish_deletion(const std::string& group, std::string_view packed,
                                        const std::optional<Uuid>& topic_id) {
  if (published_ == nullptr) return;
  visit_packed_offsets(packed, [&](const TopicPartition& partition, const StoredOffset& stored) {
    if (!topic_id || stored.topic_id == *topic_id)
      publish_offset({GroupKey::Kind::offset, group, partition}, nullptr);
    return true;
  });
}

void GroupCoordinator::publish_group(const std::string& name, const AnyGroup* group) {
  if (published_ == nullptr) return;
  const std::int64_t now = context_.now_ms();
  published_->append(group != nullptr ? OffsetsRecord::of_group(name, group->describe(true), now)
                                      : OffsetsRecord{OffsetsRecord::group_key(name), {}, now});
}

}  // namespace varve::inline v0::stream
