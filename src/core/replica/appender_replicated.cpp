// Appender: stores the entries of a replicated log.
#include <algorithm>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/replica/entry_frame.hpp"

namespace varve::inline v0::detail {

Result<void> Appender::append_entries(std::span<const ReplicaEntry> entries) {
  Result<void> added;
  {
    const std::lock_guard lock(mutex_);
    VARVE_TRY(check_open());
    for (const ReplicaEntry& entry : entries) {
      added = append_entry(entry);
      if (active_ && writing_) open_frame();
      if (!added) break;
    }
    if (active_) notice_work();
  }
  core_->marks.appended.notify_all();  // also of those before one that failed
  return added;
}

Result<void> Appender::append_entry(const ReplicaEntry& entry) {
  VARVE_TRY_ASSIGN(const EntryFrame made, EntryFrame::of(entry, now_ms_));
  VARVE_TRY_ASSIGN(const BodyPath path, prepare_frame(entry.body.size(), entry.records));
  now_ms_ = made.time_ms;
  if (!active_->has_records() && entry.records > 0) note_first_append();
  epoch_.store(entry.epoch.value, std::memory_order_relaxed);
  FrameFields frame = fields();
  frame.flags = made.flags;
  const OffsetRange range{{frame.base_offset}, {frame.base_offset + entry.records}};
  if (auto added = active_->append_frame(frame, entry.body, made.body.check, entry.records,
                                         made.newest_ms, sync_lag(), {}, path);
      !added) {
    if (!is_transient(added.error())) core_->fail(added.error());
    return added;
  }
  VARVE_TRY(check_stored());
  if (entry.records > 0) show(range, entry.body.size());
  if (made.native_bytes > 0) {
    core_->counters.bytes_before_compression.add(made.native_bytes);
    core_->counters.bytes_after_compression.add(entry.body.size());
  }
  return {};
}

}  // namespace varve::inline v0::detail
