// Appender: what LogFlusher needs from it, and closing.
#include <chrono>
#include <utility>

#include "append/appender.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::detail {

Result<void> Appender::check_flush() {
  (void)check_files();  // a lack of space does not stop a flush
  return core_->failure.happened() ? core_->failure.answer() : Result<void>();
}

LogPoint Appender::seal_for_flush() noexcept {
  seal_and_open_frame();
  sync_noticed_ = false;
  return {next_offset(), end_position()};
}

void Appender::notice_flush(std::uint64_t position, std::chrono::nanoseconds took) noexcept {
  policy_.note_sync(position);
  const std::uint64_t bytes = position - flusher_.files().synced_position();
  const bool has_new_blocks = position > active_->base_position() + active_->space().old().bytes;
  if (zeros_.note_sync(bytes, took, has_new_blocks, now_ms_)) core_->tasks.wake(Work::prepare);
}

// A sync must not fail for lack of a descriptor. So there is nothing to sync when they are closed,
// and the next append opens them before it stores anything.
void Appender::close_idle_files() noexcept {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock || core_->closed.load()) return;
  const std::uint64_t end = end_position();
  const bool synced = unsynced_bytes() == 0 && flusher_.files().synced_position() == end;
  if (std::exchange(idle_position_, end) != end || !synced || core_->current.rolled_count() != 0)
    return;
  core_->storage->close_descriptors();
  files_.expire();
}

Result<void> Appender::close() {
  {
    const std::lock_guard lock(mutex_);
    files_.expire();
    (void)guarded([&] { (void)check_files(); });
    core_->closed.store(true);
  }
  auto synced = flusher_.sync_files();
  core_->marks.appended.notify_all();
  core_->room.changed().notify_all();
  return synced;
}

}  // namespace varve::inline v0::detail
