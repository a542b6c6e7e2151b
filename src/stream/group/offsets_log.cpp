#include "stream/group/offsets_log.hpp"

#include <algorithm>
#include <utility>

#include "stream/format/batch.hpp"
#include "stream/format/records.hpp"

namespace varve::inline v0::stream {

std::size_t OffsetsLog::memory_bytes(const OffsetsRecord& record) {
  return 256 + record.key.size() + (record.value ? record.value->size() : 0);
}

bool OffsetsLog::append(OffsetsRecord record) {
  const auto earlier = by_key_.find(record.key);
  const bool is_known = earlier != by_key_.end();
  if (!record.value && (!is_known || tombstones_.contains(earlier->second))) return false;
  if (is_known) remove(earlier->second);
  const auto& [offset, added] = *records_.emplace_hint(records_.end(), next_++, std::move(record));
  by_key_.emplace(added.key, offset);
  bytes_ += memory_bytes(added);
  if (!added.value) {
    tombstones_.insert(offset);
    tombstone_bytes_ += memory_bytes(added);
  }
  while (tombstone_bytes_ > tombstone_bytes_max) remove(*tombstones_.begin());
  while (bytes_ > bytes_max_) remove(records_.begin()->first);
  return true;
}

void OffsetsLog::remove(std::int64_t offset) {
  const auto found = records_.find(offset);
  if (tombstones_.erase(offset) != 0) tombstone_bytes_ -= memory_bytes(found->second);
  bytes_ -= memory_bytes(found->second);
  by_key_.erase(found->second.key);
  records_.erase(found);
}

FetchedPartition OffsetsLog::read(std::int64_t offset, std::int32_t bytes_max) const {
  if (offset < 0 || offset > next_) return {{Errc::offset_out_of_range}};
  FetchedPartition fetched{.log_start_offset = 0};
  fetched.high_watermark = fetched.last_stable_offset = std::max(end(), offset);
  auto next = records_.lower_bound(offset);
  if (next == records_.end()) return fetched;
  const std::int64_t base = next->first;
  BatchBuilder builder;
  for (; next != records_.end() && next->first - base < INT32_MAX; ++next) {
    const OffsetsRecord& stored = next->second;
    Record record{.key = bytes(stored.key)};
    if (stored.value) record.value = bytes(*stored.value);
    const auto size = BatchHeader::bytes + builder.size_bytes() + BatchBuilder::bytes_max(record);
    if (builder.count() > 0 && std::cmp_greater(size, bytes_max)) break;
    builder.add_at(static_cast<std::int32_t>(next->first - base), record,
                   Timestamp(Millis(stored.time_ms)));
  }
  auto batch = builder.finish();
  if (!batch) return {to_status(batch.error())};
  fetched.batches = *std::move(batch);
  place_batch(fetched.batches.data(), base, -1);
  return fetched;
}

OffsetResult OffsetsLog::seek(std::int64_t timestamp) const {
  if (timestamp == ListOffset::latest) return {.offset = end()};
  if (timestamp == ListOffset::earliest || timestamp == ListOffset::earliest_local)
    return {.offset = 0};
  OffsetResult newest;
  for (const auto& [offset, record] : records_) {
    if (timestamp >= 0 && record.time_ms >= timestamp) return {{}, offset, record.time_ms};
    if (record.time_ms > newest.timestamp) newest = {{}, offset, record.time_ms};
  }
  return timestamp == ListOffset::max_timestamp ? newest : OffsetResult();
}

}  // namespace varve::inline v0::stream
