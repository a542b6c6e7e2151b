#include "stream/tiering/head_follower.hpp"

#include <algorithm>
#include <utility>

#include "stream/tiering/head_listing.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<void> HeadFollower::follow(Partition& partition, const PartitionView& view) {
  const auto followed = partition.follower_view();
  const std::int32_t epoch = followed ? followed->leader_epoch : -1;
  const Millis pause =
      std::max(10 * uploader_.context().broker.options.tier.interval, Millis(1000));
  const bool was_paused = std::exchange(last_turn_, Clock::now()) + pause < Clock::now();
  if (std::exchange(epoch_, epoch) != epoch || was_paused || log_.lock() != view.log) {
    applied_.reset();
    old_end_ = view.log->core().end_offset();
  }
  log_ = view.log;
  if (!followed || (applied_ && !DueSegments(view, applied_->end, view.stable).any)) return {};

  VARVE_TRY_ASSIGN(const auto stored,
                   read_head(partition, view, uploader_.deleted(), uploader_.stop()));
  // An earlier epoch's head may have come back with a restore.
  if (!stored || stored->epoch != epoch || !stored->head.is_checked) return {};
  const ArchiveHead& head = stored->head;
  if (head == applied_ || head.end > as_offset(view.stable)) return {};
  if (!applied_ || applied_->history != head.history || applied_->end < old_end_)
    VARVE_TRY(set_aside_missing(partition, view, head));
  VARVE_TRY(uploader_.release(view.log->core(), {head.history, 0, head.end}));
  applied_ = head;
  return {};
}

Result<void> HeadFollower::set_aside_missing(Partition& partition, const PartitionView& view,
                                             const ArchiveHead& head) {
  const Offset begin = std::max({as_offset(view.local_start), head.start, set_aside_below_});
  if (begin >= head.end) return {};
  VARVE_TRY_ASSIGN(const tier::Archive listed, uploader_.list());
  VARVE_TRY_ASSIGN(
      const OffsetRange missing,
      uploader_.find_missing(partition, {begin, head.end}, select_head(listed, head, begin).known));
  if (missing.empty()) return {};
  VARVE_TRY(partition.set_aside_below(missing.end));
  VARVE_TRY(view.log->core().truncate_prefix(missing.end));
  set_aside_below_ = missing.end;
  return {};
}

}  // namespace varve::inline v0::stream
