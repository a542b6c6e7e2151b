#include "stream/tiering/tiered_replica.hpp"

#include <algorithm>

#include "stream/partition/partition.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::uint32_t pause_turns_max = 64;

// The end of the last sealed segment that has no open transaction.
Offset stable_sealed_end(const PartitionView& view) {
  Offset end{};
  for (const SegmentInfo& segment : view.log->local()->segments()) {
    if (segment.sealed && segment.offsets.end.value <= static_cast<std::uint64_t>(view.stable))
      end = segment.offsets.end;
  }
  return end;
}

// How far the archive holds all records from `from` on. Those before its start are deleted.
Offset covered_end(const tier::Archive& archive, Offset from) {
  Offset end = std::max(from, archive.offsets().begin);
  for (const tier::ArchivedSegment& segment : archive.segments())
    if (segment.offsets.begin <= end) end = std::max(end, segment.offsets.end);
  return end;
}

}  // namespace

Result<void> TieredReplica::truncate_prefix(std::int64_t offset) {
  const std::lock_guard lock(start_mutex_);
  start_ = std::max(start_.load(), offset);
  return {};
}

Result<void> TieredReplica::load_start(const PartitionLog& /*log*/) { return truncate_prefix(0); }

void TieredReplica::on_listed(const tier::Archive& archive) {
  (void)truncate_prefix(static_cast<std::int64_t>(archive.offsets().begin.value));
}

// Earlier leaders have changed the archive.
void TieredReplica::begin_leading() {
  drop_listing();
  push_due_ = true;
}

Result<void> TieredReplica::take_turn(bool& more) {
  const auto partition = partition_.lock();
  const PartitionView view = partition ? partition->replica_view() : PartitionView();
  if (!view.log || !view.archive) return {};
  if (!view.status.ok()) return follow(view);
  VARVE_TRY_ASSIGN(tier::Archive archive, list());
  // Replicas seal at different offsets. A push then compares the last object with the log, which is
  // too much work for a turn that has nothing to upload.
  if (!push_due_.exchange(false) && stable_sealed_end(view) <= archive.offsets().end) {
    VARVE_TRY(archive.truncate_prefix({static_cast<std::uint64_t>(start_.load())}));
    return expire(archive, *view.log->local());
  }
  auto pushed = TieredPartition::take_turn(more);
  if (!pushed) push_due_ = true;
  on_listed(archive);
  return pushed;
}

Result<void> TieredReplica::follow(const PartitionView& view) {
  Log& log = *view.log->local();
  const Offset pinned = std::max(Offset{archived_end_}, log.start_offset());
  const Offset wanted = stable_sealed_end(view);
  if (wanted <= pinned) return {};
  if (std::exchange(awaited_end_, wanted) != wanted) pause_turns_ = 0;
  turns_to_skip_ = std::min(turns_to_skip_, pause_turns_);
  if (turns_to_skip_ > 0) {
    --turns_to_skip_;
    return {};
  }
  turns_to_skip_ = pause_turns_ = std::min(2 * pause_turns_ + 1, pause_turns_max);

  drop_listing();
  VARVE_TRY_ASSIGN(const tier::Archive archive, list());
  const Offset end =
      std::min(covered_end(archive, pinned), Offset{static_cast<std::uint64_t>(view.stable)});
  if (end <= pinned) return {};
  pause_turns_ = 0;
  const auto moved = log.pin(tier::default_pin_name, end);
  if (!moved) return end < log.start_offset() ? Result<void>() : moved.error();
  archived_end_ = end.value;
  return {};
}

}  // namespace varve::inline v0::stream
