// Appender::Pause: blocks appends while an edit moves the end of the log.
#include <algorithm>
#include <functional>

#include "append/appender.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

Result<void> Appender::paused(const MutexLock& /*change_lock*/,
                              const std::function<Result<void>(Pause&)>& change) {
  const auto run = [&]() -> Result<void> {
    const GroupCommit::Lead lead = flusher_.files().commit().become_leader();
    Pause pause(*this);
    VARVE_TRY(check_open());
    VARVE_TRY(flusher_.hold_end());
    pause.end_ = {end_locked(), epoch().value};
    if (active_) pause.end_.active = {active_->meta(true), active_};
    return change(pause);
  };
  Result<void> changed = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)guarded([&] { changed = run(); });
  // The sync has covered the waiters of both turns.
  for (EventCount& turn : core_->marks.covered) turn.notify_all();
  core_->marks.appended.notify_all();
  if (!changed && core_->failure.happened()) return core_->failure.answer();
  return changed;
}

Result<Changes> Appender::Pause::commit(const VersionEdit& edit) {
  Appender& log = appender_;
  log.versions_.locks.change.assume_held();
  for (const RolledSegment& one : edit.sealed) {
    VARVE_TRY(log.versions_.erase_reused(*one.writer, /*is_final=*/false));
    VARVE_TRY(log.versions_.sync_reused(*one.writer));
  }
  VARVE_TRY_ASSIGN(Changes changes, log.versions_.commit(edit));
  // A scan tells a reused file's old frames from new ones by their lower offsets.
  if (changes.start < changes.old_start) (void)guarded([&] { log.allocator_.discard(); });
  std::unique_lock<std::mutex> relocked;
  if (!lock_) relocked = std::unique_lock(log.mutex_);
  log.end_ = *edit.end;
  log.active_ = changes.reopened;
  if (edit.epoch) log.epoch_.store(*edit.epoch, std::memory_order_relaxed);
  log.first_append_ms_.reset();
  log.now_ms_ = std::max<std::int64_t>(log.end_.append_time_ms, 0);
  log.policy_.move_end(log.end_.next_position);
  log.asked_ = {};
  log.sync_noticed_ = log.as_closed_ = log.writing_ = false;
  log.flusher_.files().move_end({log.end_.next_offset, log.end_.next_position});
  return changes;
}

}  // namespace varve::inline v0::detail
