// Appender::Pause: blocks appends while an edit moves the end of the log.
#include <algorithm>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

Result<Appender::Pause> Appender::pause() {
  Pause paused(*this);
  VARVE_TRY(check_open());
  VARVE_TRY(flusher_.hold_end());
  paused.end_ = {end_locked(), epoch().value};
  if (active_) paused.end_.active = {active_->meta(true), active_};
  return paused;
}

Appender::Pause::Pause(Appender& appender)
    : appender_(appender),
      lead_(appender.flusher_.files().commit().become_leader()),
      lock_(appender.mutex_) {}

Appender::Pause::~Pause() {
  if (!lead_) return;
  lock_ = {};
  lead_.reset();
  // The sync has covered the waiters of both turns.
  Watermarks& marks = appender_.core_->marks;
  for (EventCount& turn : marks.covered) turn.notify_all();
  marks.appended.notify_all();
}

void Appender::Pause::resume_after(const VersionEdit& edit, const Changes& changes) noexcept {
  std::unique_lock<std::mutex> relocked;
  if (!lock_) relocked = std::unique_lock(appender_.mutex_);
  Appender& log = appender_;
  log.end_ = *edit.end;
  log.active_ = changes.reopened;
  if (edit.epoch) log.epoch_.store(*edit.epoch, std::memory_order_relaxed);
  log.first_append_ms_.reset();
  log.now_ms_ = std::max<std::int64_t>(log.end_.append_time_ms, 0);
  log.policy_.restart_at(log.end_.next_position);
  log.asked_ = {};
  log.sync_noticed_ = log.as_closed_ = log.writing_ = false;
  log.flusher_.files().restart_at({log.end_.next_offset, log.end_.next_position});
}

}  // namespace varve::inline v0::detail
