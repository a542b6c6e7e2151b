#include "storage/open_wait.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/manifest/manifest_file.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::chrono::steady_clock::duration next_turn_pause_max = std::chrono::milliseconds(20);

// The pauses grow with the wait, so that what ends it is noticed a sixteenth of that time late.
std::chrono::steady_clock::duration growing_pause(std::chrono::steady_clock::duration least,
                                                  std::chrono::steady_clock::time_point since) {
  return std::clamp((std::chrono::steady_clock::now() - since) / 16, least, next_turn_pause_max);
}

}  // namespace

QueuePace::Clock::duration QueuePace::pause_for(std::uint64_t ahead,
                                                Clock::time_point now) noexcept {
  using namespace std::chrono_literals;
  ahead = std::clamp<std::uint64_t>(ahead, 1, 1u << 16);
  if (ahead < ahead_) turn_ = (now - looked_) / static_cast<Clock::rep>(ahead_ - ahead);
  if (ahead < ahead_ || ahead_ == 0) moved_ = now;
  // The turns after a long one may be short.
  turn_ = std::min(std::max(turn_, now - moved_), 2 * next_turn_pause_max);
  ahead_ = ahead;
  looked_ = now;
  // See WriterTurn::has_come for the upper bound.
  return std::min<Clock::duration>(
      std::max<Clock::duration>(turn_ / 2, 300us) * static_cast<Clock::rep>(ahead), 150ms);
}

OpenWait::OpenWait(const Options& options, std::function<void()> meanwhile)
    : awaits_creation_(options.access == Access::read_only),
      deadline_(deadline_after(options.open_timeout)),
      meanwhile_(std::move(meanwhile)) {}

void OpenWait::pause(Clock::duration length) {
  using namespace std::chrono_literals;
  const Clock::time_point now = Clock::now();
  if (meanwhile_ && now - called_ >= 50ms) {
    called_ = now;
    meanwhile_();
  }
  Deadline until = deadline_;
  be_called_at(until, now + length);
  std::this_thread::sleep_until(*until);
}

void OpenWait::await_creation(const Locate& locate) {
  for (const auto since = Clock::now(); awaits_creation_ && !is_over();
       pause(growing_pause(std::chrono::milliseconds(1), since))) {
    const auto storage = locate();
    if (storage ? has_manifest(**storage) : !is_missing(storage.error())) return;
  }
}

// A writer that does not wait joins the queue too, or it could starve those that do.
Result<std::unique_ptr<StorageLock>> OpenWait::lock(StorageBackend& storage) {
  using namespace std::chrono_literals;
  VARVE_TRY_ASSIGN(const std::unique_ptr<WriterTurn> turn, storage.queue_for_lock());
  bool was_first = false;
  QueuePace pace;
  for (auto since = Clock::now();;) {
    VARVE_TRY_ASSIGN(const bool is_first, turn ? turn->has_come() : true);
    if (is_first != std::exchange(was_first, is_first)) since = Clock::now();
    auto locked = is_first ? lock_log(storage)
                           : Error(Errc::locked, "another writer is waiting for the lock");
    if (locked || locked.error() != Errc::locked) return locked;
    // A Log of this process may still be closing on the disposal thread.
    if (is_over()) return is_first && await_disposals() ? storage.lock() : std::move(locked);
    pause(is_first ? growing_pause(20us, since)
                   : pace.pause_for(turn->writers_ahead(), Clock::now()));
  }
}

}  // namespace varve::inline v0::detail
