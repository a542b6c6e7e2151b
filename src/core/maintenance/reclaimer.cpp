#include "maintenance/reclaimer.hpp"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "maintenance/segment_prefix.hpp"
#include "varve/detail/segment/segment_tail.hpp"
#include "varve/detail/version/edits.hpp"

namespace varve::inline v0::detail {

void Reclaimer::recover(const std::vector<TailedSegment>& tails) {
  (void)core_.reserve.keep();
  for (const auto& [meta, file_bytes] : tails) space_.add_tail(meta, file_bytes, /*is_new=*/false);
}

bool Reclaimer::has_work() {
  return space_.holds_removed() || space_.has_head_to_erase() ||
         !core_.current.facts()->dropped.empty();
}

void Reclaimer::hand_over() {
  Tasks& tasks = core_.tasks;
  if (!tasks.has_threads() || !space_.holds_removed() || tasks.wake(Work::free_space)) return;
  if (core_.closed.load() || core_.failure.happened()) return;
  space_.free_now();
  (void)guarded([&] { (void)erase_tails(); });
}

void Reclaimer::free_some(Deadline& next) {
  if (core_.closed.load()) return;
  if (!core_.failure.happened()) {
    remove_when_due(next);
    erase_when_due(next);
  }
  const std::lock_guard lock(freeing_);
  if (is_closed_) return;
  space_.free_some(next);
  if (!core_.failure.happened()) erase_reused(next);
}

// Also deletes the active segment, which may be all that the log has on a small disk.
bool Reclaimer::free_now() {
  const std::uint64_t start = core_.marks.start.load();
  const SegmentMeta active = appender_.active_meta();
  const bool is_spent = active.base_offset < active.end_offset &&
                        (active.end_offset <= start || (core_.options.delete_consumed &&
                                                        trimmer_.is_consumed(active.end_offset)));
  const bool sealed = is_spent && sealer_.seal_all();
  Deadline ignored;
  if (core_.options.delete_consumed && sealer_.seal_rolled())
    (void)trimmer_.apply_retention(ignored);
  bool freed = (sealed && trimmer_.drop_spent()) || core_.marks.start.load() != start;
  freed = remove_dropped() || freed;
  freed = space_.free_now() || freed;
  freed = free_head(/*is_full=*/true) || freed;
  return (!space_.due_tails(/*all=*/true, ignored).empty() && erase_tails()) || freed;
}

Result<void> Reclaimer::finish_trim() {
  remove_dropped();
  hand_over();
  // A replica's entries must first be released, so the background does it there.
  Result<void> erased;
  if (!core_.replicated && space_.erases_at_once())
    erased = erase_head(/*waits=*/true);
  else
    (void)guarded([&] { free_head(/*is_full=*/false); });
  // Before another program takes what was freed. The next append may need no space, or never come.
  (void)guarded([&] { (void)core_.reserve.keep(); });
  if (erased || core_.failure.happened()) return erased;
  return prefixed("the records are removed, but still on the disk: ", erased.error());
}

Result<void> Reclaimer::erase_all() {
  remove_dropped();
  appender_.discard_spare();
  space_.free_now();
  VARVE_TRY(erase_tails());
  return appender_.erase_old_bytes();
}

void Reclaimer::close() {
  appender_.discard_spare();
  space_.free_now();
  core_.reserve.retire();
  // After a power loss, no writer may come to delete them again.
  if (space_.has_taken_files() && !core_.failure.happened()) (void)versions_.sync_names();
  if (!core_.failure.happened()) (void)erase_tails();  // otherwise the next opening finds them
  const std::lock_guard lock(freeing_);
  is_closed_ = true;
}

// ---- dropped files -----------------------------------------------------------------------------

// Deletes a few files after the `failed` ones, and returns how many are left to try.
std::size_t Reclaimer::remove_some(std::size_t& failed) {
  const MutexLock lock(versions_.locks.removal);
  std::vector<DroppedSegment> some = space_.deletable();
  const std::size_t before = some.size();
  failed = std::min(failed, before);
  some.erase(some.begin(), some.begin() + static_cast<std::ptrdiff_t>(failed));
  if (some.empty() || versions_.is_retired()) return 0;
  // Small segments come by the thousand, and each call takes a sync.
  some.resize(std::min(some.size(), std::max(removals_max, some.size() / 8)));
  const std::size_t left = before - failed - some.size();
  const auto gone = versions_.remove_files(some);
  failed += some.size() - gone.value_or(0);
  return left;
}

bool Reclaimer::remove_dropped() {
  // Another thread may be deleting the last ones.
  const bool any = versions_.locks.removal.is_locked() || !space_.deletable().empty();
  for (std::size_t failed = 0; remove_some(failed) != 0;) {
  }
  return any;
}

// Takes at most a quarter of the time, unless the log drops files faster than that.
void Reclaimer::remove_when_due(Deadline& next) {
  const auto begin = Steady::now();
  const bool is_paced = space_.policy.paces_deletion;
  if (is_paced && core_.tasks.has_threads() && begin < next_removal_.load())
    return be_called_at(next, next_removal_.load());
  std::size_t failed = failed_removals_;
  std::size_t left = remove_some(failed);
  while (left != 0 && !is_paced) left = remove_some(failed);
  failed_removals_ = left != 0 ? failed : 0;
  const auto end = Steady::now();
  next_removal_ = left > removals_max ? end : end + 3 * (end - begin);
  if (left != 0) be_called_at(next, next_removal_.load());
  if (failed != 0) be_called_in(next, DiskSpace::poll_interval);
}

// ---- removed records in a file that stays ------------------------------------------------------

// In the order in which a reused file passes through them.
void Reclaimer::erase_reused(Deadline& next) {
  if (const OldBytes old = appender_.old_in_spare(); old.bytes != 0) {
    if (!space_.may_stay(old)) appender_.discard_spare();
    be_called_in(next, DiskSpace::poll_interval);
  }
  const std::shared_ptr<SegmentWriter> segment = appender_.active();
  if (!segment || segment->space().old().bytes <= segment->frames_end()) return;
  be_called_in(next, DiskSpace::poll_interval);
  if (core_.closed.load() || space_.may_stay(segment->space().old(), /*is_active=*/true)) return;
  // The next tick may be far away.
  if (!core_.tasks.has_threads()) return (void)appender_.erase_old_bytes();
  const auto begin = Steady::now();
  const auto erased = segment->space().erase_step();
  if (erased.value_or(false))
    pause_freeing(next, begin);
  else if (erased.has_value())
    (void)appender_.erase_old_bytes();
}

void Reclaimer::erase_when_due(Deadline& next) {
  const std::vector<SegmentMeta> tails = space_.due_tails(/*all=*/false, next);
  const bool is_head_due = space_.is_head_due(next);
  if (core_.tasks.has_threads() && Steady::now() < next_erasure_.load()) return;
  Result<void> erased;
  for (const SegmentMeta& segment : tails) {
    if (auto one = erase_tail(segment); !one) erased = std::move(one);
    if (!core_.tasks.has_threads() || !erased) continue;
    be_called_in(next, std::chrono::milliseconds(1));  // other logs need this thread too
    break;
  }
  if (auto head = is_head_due ? erase_head(/*waits=*/false) : Result<void>(); erased)
    erased = std::move(head);
  if (erased || erased.error() == Errc::closed || core_.failure.happened()) return;
  next_erasure_ = Steady::now() + std::chrono::seconds(10);  // an attempt may copy a segment
  core_.tell_trouble(erased.error());
}

Result<void> Reclaimer::erase_tails(std::uint64_t end_offset_min) {
  Deadline ignored;
  Result<void> all;
  for (const SegmentMeta& segment : space_.due_tails(/*all=*/true, ignored))
    if (segment.end_offset >= end_offset_min)
      if (auto erased = erase_tail(segment); !erased) all = std::move(erased);
  return all;
}

// Cutting the file in place needs a lease, behind which readers wait if this process is paused. So
// that is only for a disk without room for a copy.
Result<void> Reclaimer::erase_tail(const SegmentMeta& segment) {
  const std::lock_guard freeing(freeing_);
  if (is_closed_) return Errc::closed;
  if (!space_.has_tail_at(segment.end_offset)) return {};  // another thread was faster
  StorageBackend& storage = *core_.storage;
  const std::string copy = free_name(~segment.id);  // opening deletes it
  auto erased = copy_without_tail(storage, segment, core_.log, copy);
  const MutexLock lock(versions_.locks.change);
  const bool is_listed = core_.current.list()->find(segment.base_offset) == segment;
  if (erased && is_listed) erased = storage.rename(copy, segment.name());
  if (!erased || !is_listed) (void)storage.remove(copy);
  if (!is_listed) return {};
  core_.segments.forget({segment});
  if (!erased &&
      (erased.error() != Errc::no_space ||
       !shrink_if_exclusive(storage, segment.name(), segment.end_position).value_or(false)))
    return erased;
  if (punched_id_ == segment.id) punched_id_ = 0;  // a copy has zeros in place of the hole
  space_.note_tail_erased(segment.id);
  return versions_.sync_names();
}

// Without `waits`, it leaves the work for later while the log is being compacted.
Result<void> Reclaimer::erase_head(bool waits) {
  if (!space_.has_head_to_erase() || core_.failure.happened()) return {};
  if (core_.replicated && !core_.options.replicator->supports_compaction()) return {};
  const SegmentMeta active = appender_.active_meta();
  if (active.id != 0 && active.base_offset < core_.marks.start.load())
    VARVE_TRY(sealer_.seal_all());
  VARVE_TRY(sealer_.seal_rolled());
  VARVE_TRY(trimmer_.drop_spent());
  remove_dropped();
  if (waits) {
    const MutexLock lock(versions_.locks.compaction, core_.compactions_waiting);
    return rewrite_head();
  }
  if (!versions_.locks.compaction.try_lock()) return {};
  const MutexLock lock(versions_.locks.compaction, std::adopt_lock);
  return rewrite_head();
}

// On a short disk, gives back the space of the trimmed frames in the first segment, and returns
// whether it has. A replica serves and repairs its entries by walking whole segments, so it keeps
// them.
bool Reclaimer::free_head(bool is_full) {
  constexpr std::uint64_t worth_bytes_min = 32U << 10U;
  if (core_.replicated || core_.failure.happened()) return false;
  const auto version = versions_.current();
  const std::uint64_t start = version->facts->start_offset;
  if (version->segments->sealed.size() == version->rolled.size()) return false;
  const SegmentMeta first = version->segments->sealed.front();
  if (first.base_offset >= start || first.end_offset <= start) return false;
  const std::uint64_t available =
      is_full ? 0 : core_.storage->available_bytes().value_or(first.end_position);
  if (available >= first.end_position) return false;
  const auto head = [&]() -> Result<TrimmedHead> {
    VARVE_TRY_ASSIGN(const Segment segment, core_.segments.open(first));
    return find_trimmed_head(segment, start);
  }();
  if (!head) return false;

  const std::lock_guard freeing(freeing_);
  // The threshold keeps a log that is trimmed after every record from syncing each time.
  const Position freed = punched_id_ == first.id ? punched_end_ : hole_begin;
  if (is_closed_ || head->end < freed + std::max(worth_bytes_min, available / 32)) return false;
  const MutexLock lock(versions_.locks.change);
  if (versions_.is_retired() || core_.current.list()->find(first.base_offset) != first)
    return false;
  core_.segments.forget({first});
  if (!punch_head(*core_.storage, core_.log, first, *head).value_or(false)) return false;
  punched_id_ = first.id;
  punched_end_ = head->end;
  return true;
}

// A hole leaves the trimmed records of the start's own frame, but may make room for the copy.
Result<void> Reclaimer::rewrite_head() {
  auto replaced = replace_head();
  if (replaced || replaced.error() != Errc::no_space || !free_head(/*is_full=*/true))
    return replaced;
  return replace_head();
}

Result<void> Reclaimer::replace_head() {
  const std::lock_guard freeing(freeing_);
  const auto version = versions_.current();
  const std::uint64_t start = version->facts->start_offset;
  if (is_closed_ || version->segments->sealed.size() == version->rolled.size()) return {};
  const SegmentMeta first = version->segments->sealed.front();
  // A replica's segment is replaced only once replication has released it, as for compaction.
  if (first.base_offset >= start || first.end_offset <= start ||
      core_.compaction_suspended.load() ||
      limit(Deletion::compaction, with_replication_holds({}, core_)).offset < first.end_offset)
    return {};
  VARVE_TRY(free_scratch_name(versions_, first));
  auto made = copy_without_head(*core_.storage, core_.log, core_.options, first, start,
                                *core_.storage, core_.log, core_.replicated);
  const MutexLock lock(versions_.locks.change);
  if (!made.has_value())  // retention may have been faster
    return core_.current.list()->find(first.base_offset) == first ? made.error() : Result<void>();
  if (const std::optional<Rewritten>& copy = *made) {
    VARVE_TRY(versions_.sync_names());
    VersionEdit edit;  // unlike compaction it changes no entry, so it limits no checkpoint or image
    edit.added = {copy->meta};
    edit.replaced = {first};
    const auto changes = versions_.commit(edit);
    if (!changes && !core_.failure.happened())
      (void)core_.storage->remove(compact_name({copy->meta.base_offset}));
    if (!changes) return is_conflict(changes.error()) ? Result<void>() : changes.error();
    VARVE_TRY(versions_.complete([&] { return put_in_place(versions_, *copy); }));
  }
  space_.note_head_erased(start);
  return {};
}

}  // namespace varve::inline v0::detail
