// LogCore: what the parts of an open log share. It outlives the Log for as long as a Reader needs
// it.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>

#include "varve/detail/base/failure.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/policy/pins.hpp"
#include "varve/detail/policy/policies.hpp"
#include "varve/detail/state/checkpoint_reserve.hpp"
#include "varve/detail/state/counters.hpp"
#include "varve/detail/state/current_checkpoint.hpp"
#include "varve/detail/state/disk_space.hpp"
#include "varve/detail/state/event_log.hpp"
#include "varve/detail/state/log_clock.hpp"
#include "varve/detail/state/positions.hpp"
#include "varve/detail/state/room.hpp"
#include "varve/detail/state/segment_cache.hpp"
#include "varve/detail/state/structure_locks.hpp"
#include "varve/detail/state/tasks.hpp"
#include "varve/detail/state/truncations.hpp"
#include "varve/detail/state/watermarks.hpp"
#include "varve/error.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// Discovers what another process appends; see follower.hpp.
class Refresher {
 public:
  virtual ~Refresher() = default;
  virtual Result<void> refresh() = 0;

  // The same, with a look at the log's structure even if there was one just now.
  virtual Result<void> refresh_structure() = 0;

  // Like refresh(), but it also fails while records may be missing after the log's end.
  virtual Result<void> refresh_end() { return refresh(); }

  // For a reader that waits for known records to be synced. If the log has no writer, nobody else
  // would do that, so this does.
  virtual Result<void> sync_if_abandoned() { return {}; }

  // Sleeps, but for no longer than that, until an append may have moved the log's end, which was
  // `end`.
  virtual void pause(std::uint64_t end, std::chrono::microseconds longest) = 0;

  virtual Epoch epoch() const = 0;
};

inline Error inherited_error() {
  return {Errc::closed, "the Log belongs to the parent process; open it again after fork()"};
}

struct LogCore {
  LogCore(std::shared_ptr<StorageBackend> backend, LogId id, Options opened_with)
      : storage(backend),
        log(id),
        options(std::move(opened_with)),
        policies(options),
        events(options.logger.get(), storage->describe()),
        segments(current, std::move(backend), id, options, tasks) {
    if (options.observer) observers_[observer_count_++] = options.observer.get();
    if (events.has_logger()) observers_[observer_count_++] = &events;
    // From here on they are all in one place.
    if (options.compression.codec)
      options.codecs.insert(options.codecs.begin(), options.compression.codec);
  }

  std::shared_ptr<StorageBackend> storage;
  LogId log;
  Options options;
  Policies policies;  // options.retention and options.compaction as they are now
  EventLog events;
  mutable Tasks tasks{options.background};
  Watermarks marks;
  Room room{options};
  CurrentVersion current{
      marks, options.log_bytes_max != 0 && options.access == Access::read_write ? &room : nullptr};
  SegmentCache segments;
  DiskSpace space{*storage, options, room, current, tasks};
  CheckpointReserve reserve{*storage, options, current};
  Pins pins;
  std::atomic<std::int64_t> uncounted_pins{0};  // may be created before the next count
  Truncations& truncations = current.truncations();
  CurrentCheckpoint checkpoint{current};
  StructureLocks locks;
  Failure failure;
  Counters counters;
  std::atomic<bool> closed{false};
  std::atomic<bool> outlived{false};  // the Log was destroyed
  // A closed writer has made its last commit. The files may belong to another one by now.
  std::atomic<bool> retired{false};
  std::atomic<std::uint64_t> cleaned{0};  // compaction has looked at the records below it
  // Calls of Log::compact() that wait for a pass to end. While there are any, that pass ignores its
  // rate limit.
  std::atomic<int> compactions_waiting{0};
  // A replica is receiving an image, which uses the file names of compaction.
  std::atomic<bool> compaction_suspended{false};
  std::shared_ptr<Refresher> refresher{};  // of a read-only log; null otherwise
  // There: the record that somebody waited for last, and since when.
  std::atomic<std::uint64_t> awaited{~std::uint64_t{0}};
  std::atomic<std::chrono::steady_clock::time_point> awaited_since{};
  std::atomic<bool> replicated{false};  // in a read-only log: when it was looked at last
  // What a replicated log's replicator still needs: from that entry on, which is at that offset.
  // Neither goes down.
  std::atomic<std::uint64_t> needed_entry{0};
  std::atomic<std::uint64_t> needed_offset{0};
  // Where the application wants a replica to start, once the replicator allows it.
  std::atomic<std::uint64_t> requested_start{0};
  // Where a reader has last met damage, plus one; 0 once the replicator has taken it.
  mutable std::atomic<std::uint64_t> damaged_end{0};

  LogClock clock{options.environment.get()};

  // Of a replica; set before its background work starts. Null: it has none.
  std::shared_ptr<ReplicaPositions> replica_positions{};
  // A pin held back retention the last time that segments were due.
  std::atomic<bool> retention_held{false};

  const std::uint32_t process = process_generation();

  // Whether this process opened the log. In a forked child, any lock may be held for ever.
  bool here() const noexcept { return process == process_generation(); }
  Result<void> check_here() const { return here() ? Result<void>() : inherited_error(); }

  // An epoch whose suffix truncations are all in `truncations`.
  Epoch known_epoch() const {
    return refresher ? refresher->epoch() : Epoch{current.facts()->epoch()};
  }

  // Wakes maintenance if a position that has moved to `offset`, or was removed, may free a segment.
  void position_moved(Offset offset = offset_max) const {
    if (!options.delete_consumed && !retention_held.load()) return;
    const auto list = current.list();
    if (!list->sealed.empty() && list->sealed.front().end_offset <= offset.value)
      tasks.wake(Work::maintain);
  }

  // Up to where a reader sees. After a failure what is not durable may never have been.
  std::uint64_t visible_end(Visible visible) const noexcept {
    const bool durable = visible == Visible::durable || failure.happened();
    const std::uint64_t end =
        visible == Visible::acknowledged && !durable && !replicated
            ? marks.acknowledged()
            : (durable ? marks.durable : marks.end).load(std::memory_order_acquire);
    annotate_acquire(&marks.end);
    if (!replicated || visible == Visible::appended) return end;
    return std::min(end, marks.committed.load(std::memory_order_acquire));
  }

  // The log is unusable from here on: tells those who wait.
  void fail(const Error& error) {
    if (!failure.set(error)) return;
    marks.appended.notify_all();
    marks.synced.notify_all();
    room.changed().notify_all();
    for (EventCount& turn : marks.covered) turn.notify_all();
  }

  // And the observers, once; to be called when something went wrong and no lock is held.
  void tell_failure() {
    if (!failure.happened() || told_.exchange(true)) return;
    tell([&](Observer& watching) { watching.on_failed(failure.cause()); });
  }

  // Why something cannot be done now, and is tried again.
  void tell_trouble(const Error& error) const noexcept {
    if (error == Errc::no_space)
      tell([&](Observer& watching) { watching.on_no_space(error); });
    else
      (void)guarded([&] { events.write_error(events::background_failed, error); });
  }

  // Tells the host's observer, and what its logger hears through. What they hear of has happened,
  // whatever they throw.
  template <class Call>
  void tell(Call call) const noexcept {
    for (std::size_t i = 0; i < observer_count_; ++i) (void)guarded([&] { call(*observers_[i]); });
  }

 private:
  std::atomic<bool> told_{false};
  std::array<Observer*, 2> observers_{};
  std::size_t observer_count_ = 0;
};

// Waits until `offset` is visible at that level (true), or the time is over or it was given up
// (false). Whoever gives up wakes those who wait.
Result<bool> wait_visible(LogCore& core, std::uint64_t offset, Visible visible,
                          const Deadline& deadline, const std::atomic<bool>* given_up = nullptr);

// The same until it is durable here, whether the replicas have agreed on it or not. Flushes
// nothing.
Result<bool> wait_durable(LogCore& core, std::uint64_t offset, const Deadline& deadline);

inline bool is_set(const std::atomic<bool>* flag) noexcept {
  return flag != nullptr && flag->load();
}

// Whether a closed log will not show any more. Closing makes durable what was not.
inline bool is_over(const LogCore& core, Visible visible) noexcept {
  if (!core.closed.load()) return false;
  const Watermarks& marks = core.marks;
  const std::uint64_t end = marks.end.load(std::memory_order_acquire);
  if (visible == Visible::acknowledged) return marks.acknowledged() >= end;
  return visible != Visible::durable || marks.durable.load(std::memory_order_acquire) >= end;
}

// Refreshes a read-only log for a reader at `offset`, which sees up to reached().
template <class End>
Result<void> refresh_for(LogCore& core, std::uint64_t offset, const End& reached) {
  auto refreshed = core.refresher->refresh_end();
  if (offset < core.marks.end.load(std::memory_order_acquire) && offset >= reached())
    VARVE_TRY(core.refresher->sync_if_abandoned());
  return refreshed;
}

// Since when that record is waited for. Two that wait for different ones forget each other's.
inline std::chrono::steady_clock::time_point awaited_since(LogCore& core,
                                                           std::uint64_t offset) noexcept {
  if (core.awaited.exchange(offset) == offset) return core.awaited_since.load();
  const auto now = std::chrono::steady_clock::now();
  core.awaited_since.store(now);
  return now;
}

// Another process wakes us if it can; not for all that there is to see, so look again and again,
// more and more seldom: what is seen late is so by a hundredth of the time that nothing came. That
// is also the time of earlier calls: many wait for a moment only, again and again.
template <class End>
Result<bool> poll(LogCore& core, std::uint64_t offset, const End& reached, const Deadline& deadline,
                  const std::atomic<bool>* given_up) {
  using std::chrono::microseconds;
  constexpr microseconds shortest{100}, usual{1000}, longest{10'000};
  const auto begin = awaited_since(core, offset);
  const auto quiet = [&](auto now) { return std::chrono::ceil<microseconds>(now - begin) / 100; };
  std::uint64_t known_end = core.marks.end.load(std::memory_order_acquire);
  for (auto pause = std::max(shortest, quiet(std::chrono::steady_clock::now()));; pause *= 2) {
    const auto refreshed = refresh_for(core, offset, reached);
    const std::uint64_t end = core.marks.end.load(std::memory_order_acquire);
    if (offset < reached()) {
      core.awaited.store(~std::uint64_t{0});  // who waits for more of it begins anew
      return true;
    }
    if (!refreshed) return in_log(*core.storage, refreshed.error());
    if (core.closed.load()) return Errc::closed;
    const auto now = std::chrono::steady_clock::now();
    if (is_set(given_up) || (deadline && now >= *deadline)) return false;
    const auto left = deadline ? std::chrono::ceil<microseconds>(*deadline - now) : longest;
    // The record has come and its sync is near, which wakes nobody.
    if (std::exchange(known_end, end) <= offset && offset < end) pause = shortest;
    pause = std::min(pause, std::clamp(quiet(now), usual, longest));
    core.refresher->pause(end, std::min(pause, left));
  }
}

// Waits until what is `reached`, which moves with what is visible at that level, is after `offset`.
template <class End>
Result<bool> wait_until(LogCore& core, std::uint64_t offset, Visible visible, const End& reached,
                        const Deadline& deadline, const std::atomic<bool>* given_up) {
  if (core.refresher) return poll(core, offset, reached, deadline, given_up);
  EventCount& event = visible == Visible::durable ? core.marks.synced : core.marks.appended;
  for (;;) {
    const std::uint32_t key = event.prepare();
    // These first: what is visible after them will not change any more.
    const bool failed = core.failure.happened();
    const bool over = is_over(core, visible);
    const bool there = offset < reached();
    if (there || failed || over || is_set(given_up)) {
      event.cancel();
      if (there) return true;
      if (is_set(given_up)) return false;
      if (failed) return core.failure.answer();
      return Errc::closed;
    }
    if (!event.wait(key, deadline)) return offset < reached();
  }
}

inline Result<bool> wait_visible(LogCore& core, std::uint64_t offset, Visible visible,
                                 const Deadline& deadline, const std::atomic<bool>* given_up) {
  const auto reached = [&] { return core.visible_end(visible); };
  return wait_until(core, offset, visible, reached, deadline, given_up);
}

// As wait_visible(), but also returns true once the suffix was truncated more than `seen` times.
inline Result<bool> wait_readable(LogCore& core, std::uint64_t offset, Visible visible,
                                  std::uint64_t seen, const Deadline& deadline,
                                  const std::atomic<bool>* given_up = nullptr) {
  const auto reached = [&] {
    return core.truncations.count().load() == seen ? core.visible_end(visible) : ~std::uint64_t{0};
  };
  return wait_until(core, offset, visible, reached, deadline, given_up);
}

inline Result<bool> wait_durable(LogCore& core, std::uint64_t offset, const Deadline& deadline) {
  const auto reached = [&] { return core.marks.durable.load(std::memory_order_acquire); };
  return wait_until(core, offset, Visible::durable, reached, deadline, nullptr);
}

}  // namespace varve::inline v0::detail
