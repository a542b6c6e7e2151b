#include "admin/log_status.hpp"

#include <algorithm>
#include <optional>

#include "varve/detail/base/guard.hpp"
#include "varve/detail/policy/compaction.hpp"
#include "varve/detail/segment/segment_writer.hpp"

namespace varve::inline v0::detail {
namespace {

// Describes the active segment, if there is one. `end` is the log's end, read before the list was.
std::optional<SegmentMeta> growing_meta(const SegmentList& list, Offset end, Follower* follower) {
  if (!list.active) return std::nullopt;
  const ActiveView& active = *list.active;
  const SegmentMeta& listed = active.segment.meta();
  SegmentMeta meta;
  if (follower != nullptr) meta = follower->active_meta();
  if (meta.id != listed.id) {  // it is another by now, or nobody was asked
    meta = {};
    meta.base_offset = listed.base_offset;
    meta.end_offset = std::max(end.value, listed.base_offset);
  }
  if (active.writer) {
    meta.end_position = static_cast<std::uint32_t>(active.writer->frames_end());
    meta.newest_ms = active.writer->newest_ms();
  }
  meta.sealed = false;
  return meta;
}

}  // namespace

std::vector<SegmentInfo> list_segments(const LogCore& core, Follower* follower) {
  const Offset end{core.visible_end(Visible::appended)};
  const auto list = core.current.list();
  std::vector<SegmentInfo> infos;
  infos.reserve(list->sealed.size() + 1);
  for (const SegmentMeta& meta : list->sealed) infos.push_back(meta.info());
  if (const auto growing = growing_meta(*list, end, follower)) infos.push_back(growing->info());
  if (core.failure.happened()) {  // and the log's end went down with it
    for (SegmentInfo& info : infos)
      info.offsets.end = std::clamp(end, info.offsets.begin, info.offsets.end);
  }
  return infos;
}

Metrics collect_metrics(const LogCore& core, Follower* follower) noexcept {
  const Counters& counters = core.counters;
  Metrics metrics;
  metrics.records_appended = counters.records.get();
  metrics.bytes_appended = counters.bytes.get();
  metrics.batches_appended = counters.batches.get();
  metrics.bytes_before_compression = counters.bytes_before_compression.get();
  metrics.bytes_after_compression = counters.bytes_after_compression.get();
  metrics.appends_refused = counters.refused.load(std::memory_order_relaxed);
  metrics.sync_time = counters.sync_time.get();
  metrics.durable_append_time = counters.durable_append_time.get();
  metrics.segments_rolled = counters.rolled.get();
  metrics.segments_removed = counters.removed.load(std::memory_order_relaxed);
  metrics.records_dropped = counters.dropped.get();
  metrics.segments_opened = core.segments.opened();
  metrics.populate_stalls = counters.stalls.load(std::memory_order_relaxed);
  metrics.compactions = counters.compactions.load(std::memory_order_relaxed);
  metrics.compactions_failed = counters.compactions_failed.load(std::memory_order_relaxed);
  metrics.compaction_records_removed = counters.compaction_records.load(std::memory_order_relaxed);
  metrics.compaction_bytes_removed = counters.compaction_bytes.load(std::memory_order_relaxed);
  metrics.compaction_key_map_bytes = counters.compaction_map_bytes.load(std::memory_order_relaxed);
  metrics.compaction_milliseconds = counters.compaction_ms.load(std::memory_order_relaxed);
  metrics.start_offset = core.marks.start.load(std::memory_order_acquire);
  metrics.durable_offset = core.marks.durable.load(std::memory_order_acquire);
  metrics.end_offset = core.visible_end(Visible::appended);  // after it, so that it is no less
  (void)guarded([&] {
    const auto list = core.current.list();
    const auto growing = growing_meta(*list, {metrics.end_offset}, follower);
    metrics.segments = list->sealed.size() + (growing ? 1 : 0);
    metrics.bytes = growing ? growing->end_position : 0;
    for (const SegmentMeta& meta : list->sealed) metrics.bytes += meta.end_position;
    if (!core.policies.compacts() && core.cleaned.load() == 0) return;  // nobody compacts it
    metrics.compaction_dirty_percent =
        static_cast<std::uint64_t>(100 * dirty_ratio(list->sealed.all(), core.cleaned.load()));
  });
  return metrics;
}

}  // namespace varve::inline v0::detail
