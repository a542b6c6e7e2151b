// Appender: lets maintenance replace the end of the log while appends wait.
#include <algorithm>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

Result<void> Appender::replace_tail(const std::function<Result<void>(Tail&)>& change) {
  Tail tail;
  Result<void> changed = Error(std::make_error_code(std::errc::not_enough_memory));
  {
    const auto lead = flusher_.files().commit().become_leader();
    const std::lock_guard lock(mutex_);
    (void)guarded([&] {
      changed = [&]() -> Result<void> {
        VARVE_TRY(check_open());
        VARVE_TRY(flusher_.hold_end());
        tail = {end_locked(), epoch().value, rolled_};
        if (active_) tail.unrecorded.push_back({active_->meta(true), active_});
        return change(tail);
      }();
    });
    if (tail.replaced) {
      if (!changed) core_->fail(changed.error());
      epoch_.store(tail.epoch, std::memory_order_relaxed);
      continue_at({tail.end, nullptr});
    }
  }
  // The sync covered the waiters of both turns.
  for (EventCount& turn : core_->marks.covered) turn.notify_all();
  core_->marks.appended.notify_all();
  if (!changed && core_->failure.happened()) return core_->failure.answer();
  return changed;
}

// The caller holds mutex_ and leads the flush.
void Appender::continue_at(NewEnd next) noexcept {
  end_ = next.end;
  active_ = std::move(next.active);
  rolled_.clear();
  count_rolled();
  first_append_ms_.reset();
  now_ms_ = std::max<std::int64_t>(end_.append_time_ms, 0);
  policy_.restart_at(end_.next_position);
  asked_ = {};
  sync_noticed_ = false;
  as_closed_ = false;
  writing_ = false;
  flusher_.files().restart_at({end_.next_offset, end_.next_position});
  core_->marks.end.store(end_.next_offset, std::memory_order_release);
}

void Appender::wake_maintenance() {
  const std::lock_guard lock(mutex_);
  if (call_chores_) call_chores_();
}

}  // namespace varve::inline v0::detail
