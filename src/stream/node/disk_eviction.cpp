#include "stream/node/disk_eviction.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace varve::inline v0::stream {
namespace {

// The segments of one partition that may be deleted, oldest first.
struct EvictionQueue {
  std::shared_ptr<Partition> partition{};
  std::shared_ptr<PartitionLog> log{};
  std::vector<SegmentInfo> segments{};
  std::size_t chosen = 0;
  std::uint64_t chosen_bytes = 0;

  // When the next segment was last appended to. Timestamps would let a client choose the victim, so
  // they count only if the batch is damaged.
  Timestamp next_time() const {
    const std::int64_t end = as_number(segments[chosen].offsets.end);
    if (end <= log->start_offset()) return {};
    Timestamp time = segments[chosen].newest.value_or(Timestamp());
    (void)log->read(end - 1, end, [&](const BatchView& batch) -> Result<bool> {
      time = batch.append_time;
      return false;
    });
    return time;
  }
};

// Once the backups have given way.
std::vector<SegmentInfo> evictable_segments(const Partition& partition, const PartitionView& view) {
  constexpr std::uint64_t active_bytes_min = 64u << 10;  // its successor takes space too
  std::vector<SegmentInfo> segments = view.log->core().segments();
  HoldList holds = partition.holds();
  std::erase_if(holds, [](const auto& one) { return one.kind == detail::HoldKind::backup_cut; });
  const std::int64_t held = permitted(Deletion::eviction, holds, view.high_watermark);
  std::erase_if(segments, [&](const SegmentInfo& one) {
    const std::int64_t end = as_number(one.offsets.end);
    return end <= partition.evicted_below() || end > held ||
           (!one.sealed && one.bytes < active_bytes_min);
  });
  return segments;
}

// Empty while a partition is being opened, because it may have the oldest records.
std::vector<EvictionQueue> eviction_queues(const std::vector<std::shared_ptr<Partition>>& all) {
  std::vector<EvictionQueue> queues;
  bool complete = true;
  for (const auto& partition : all) {
    if (!partition->is_evictable()) continue;
    const PartitionView view = partition->replica_view();
    if (!view.log && view.status.code == Errc::not_leader_or_follower) {
      partition->settle([](const Status&) {});
      complete = false;
    }
    if (!view.log || view.archive) continue;
    if (auto segments = evictable_segments(*partition, view); !segments.empty())
      queues.push_back({partition, view.log, std::move(segments)});
  }
  if (!complete) queues.clear();
  return queues;
}

}  // namespace

std::int64_t DiskEviction::pending_bytes() {
  std::uint64_t total = 0;
  std::erase_if(pending_, [&](const std::weak_ptr<Partition>& weak) {
    const auto partition = weak.lock();
    const auto log = partition ? partition->replica_view().log : nullptr;
    if (!log) return true;
    const std::uint64_t before = total;
    for (const SegmentInfo& one : log->core().segments())
      if (one.sealed && as_number(one.offsets.end) <= partition->evicted_below())
        total += one.bytes;
    return total == before;
  });
  return static_cast<std::int64_t>(total);
}

void DiskEviction::evict(const std::vector<std::shared_ptr<Partition>>& partitions,
                         std::int64_t size, Done<bool> done) {
  std::vector<EvictionQueue> queues = eviction_queues(partitions);
  std::multimap<Timestamp, EvictionQueue*> by_age;
  for (EvictionQueue& queue : queues) by_age.emplace(queue.next_time(), &queue);
  while (size > 0 && !by_age.empty()) {
    EvictionQueue& oldest = *by_age.begin()->second;
    // A backup has it. Skipping it would delete newer records, which the backup may not have.
    const std::int64_t end = as_number(oldest.segments[oldest.chosen].offsets.end);
    if (permitted(Deletion::eviction, oldest.partition->holds(), end) < end) break;
    by_age.erase(by_age.begin());
    const std::uint64_t freed = oldest.segments[oldest.chosen++].bytes;
    oldest.chosen_bytes += freed;
    size -= static_cast<std::int64_t>(freed);
    if (oldest.chosen < oldest.segments.size()) by_age.emplace(oldest.next_time(), &oldest);
  }
  std::erase_if(queues, [](const EvictionQueue& queue) { return queue.chosen == 0; });
  for (const EvictionQueue& queue : queues) pending_.insert(queue.partition);
  const Gather<Status> all(queues.size(), [done = std::move(done)](const auto& statuses) {
    done(std::any_of(statuses.begin(), statuses.end(), [](const Status& one) { return one.ok(); }));
  });
  for (std::size_t i = 0; i < queues.size(); ++i) {
    const EvictionQueue& queue = queues[i];
    queue.partition->evict(queue.segments[queue.chosen - 1], queue.chosen_bytes, all.slot(i));
  }
}

}  // namespace varve::inline v0::stream
