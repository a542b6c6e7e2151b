// FileFlusher: syncs a log's own files, and tracks how far the log is durable. GroupCommit chooses
// the thread that runs it.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "varve/detail/append/group_commit.hpp"
#include "varve/detail/append/write_policy.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/version/version_set.hpp"

namespace varve::inline v0::detail {

// A place between two frames. `position` counts through all segments.
struct LogPoint {
  std::uint64_t offset = 0;
  std::uint64_t position = 0;
};

// The end of the log, as flushes need it. The caller holds the append mutex unless noted.
class FlushSource {
 public:
  // Null if there is none, or if nothing was written since the log was opened or truncated.
  virtual SegmentWriter* written_segment() const noexcept = 0;
  // Looks for deleted files, and returns Errc::failed if the log has failed.
  virtual Result<void> check_flush() = 0;
  // Seals the open frame of the written segment, and returns the log's end.
  virtual LogPoint seal_for_flush() noexcept = 0;
  // The active segment's file was synced up to there. FileFlusher::synced_position() moves after this.
  virtual void notice_flush(std::uint64_t position, std::chrono::nanoseconds took) noexcept = 0;
  // The segment after that many rolled ones, as it was begun. Takes the mutex itself.
  virtual SegmentMeta unrecorded_after(std::size_t rolled) const = 0;

 protected:
  ~FlushSource() = default;
};

// What a flush made durable.
struct Synced {
  std::uint64_t end_offset = 0;
  std::chrono::nanoseconds took{};
};

class FileFlusher {
 public:
  enum class Reach : std::uint8_t {
    all,
    rolled,  // not the active segment, which is still growing and expensive to sync
  };

  // The log is durable up to `position`. All references outlive it.
  FileFlusher(VersionSet& versions, FlushSource& source, std::mutex& mutex, std::uint64_t position)
      : core_(versions.core),
        versions_(versions),
        source_(source),
        mutex_(mutex),
        commit_(core_, /*delays=*/core_.options.replicator == nullptr),  // replicators batch
        durable_position_(position),
        synced_position_(position) {}

  GroupCommit& commit() noexcept { return commit_; }
  std::uint64_t durable_position() const noexcept { return durable_position_.load(); }

  // Whether all that is not durable lies in the active segment, and that has been synced once.
  bool is_settled() const noexcept { return settled_.load(); }

  // Has maintenance sync the records below `end`, because the thread that was to do so cannot.
  void owe_sync(std::uint64_t end) noexcept {
    {
      const std::lock_guard lock(mutex_);
      owed_end_ = std::max(owed_end_, end);
    }
    core_.tasks.wake(Work::maintain);
  }

  // For the leader, without the mutex. Returns nullopt if there was nothing to do.
  Result<std::optional<Synced>> flush(Reach reach) {
    Unsynced taken;
    VARVE_TRY_ASSIGN(const bool any, take_unsynced(reach, taken));
    if (!any) return std::optional<Synced>();
    const bool all = reach == Reach::all;
    const auto begin = std::chrono::steady_clock::now();
    unmap(taken, reach);
    VARVE_TRY(sync_or_fail(taken.files, taken.names));

    std::unique_lock lock(mutex_);
    if (all && taken.end.position > synced_position_)
      source_.notice_flush(taken.end.position, std::chrono::steady_clock::now() - begin);
    synced_position_ = std::max(synced_position_, taken.end.position);
    if (taken.list_active) list_first_segment(lock);
    const auto took = std::chrono::steady_clock::now() - begin;
    core_.counters.sync_time.add(took);
    if (all) commit_.end_full_flush(took);
    if (all) settled_ = !names_unsynced_ && !list_active_;
    advance(taken.end);
    return std::optional<Synced>({taken.end.offset, took});
  }

  // ---- under the append mutex ----

  // How far the files themselves are synced. A journal may hold more.
  std::uint64_t synced_position() const noexcept { return synced_position_; }

  bool owes_sync() const noexcept { return core_.marks.durable.load() < owed_end_; }

  // How far before a frame at that position the durable end is.
  std::uint32_t lag_to(std::uint64_t position) const noexcept {
    return lag_between(durable_position(), position);
  }

  // Hides the records of an append from Visible::acknowledged until they are synced. Call it before
  // they are shown. The caller or a queue must then wait for that sync.
  void hold(const OffsetRange& range) noexcept {
    held_end_ = range.end.value;
    if (core_.marks.held.load(std::memory_order_relaxed) == Watermarks::nothing_held)
      core_.marks.held.store(range.begin.value, std::memory_order_release);
  }

  // The same for other processes, in the open frame.
  std::uint32_t held_mark() const noexcept {
    const std::uint64_t held = core_.marks.held.load(std::memory_order_relaxed);
    return held == Watermarks::nothing_held ? no_held_mark : held_mark_of(held);
  }

  // Publishes that all before `end` is durable. The caller wakes the waiters.
  //
  // The open frame gets it first, so that every process sees what was acknowledged. Recovery uses
  // that proof to tell a torn tail from lost data, but does not depend on it, so it is not synced.
  void advance(const LogPoint& end) noexcept {
    Watermarks& marks = core_.marks;
    const std::uint64_t position = std::max(end.position, durable_position());
    const std::uint64_t held = std::max(marks.held.load(std::memory_order_relaxed), end.offset);
    marks.held.store(held < held_end_ ? held : Watermarks::nothing_held, std::memory_order_release);
    if (SegmentWriter* const active = source_.written_segment()) {
      active->certify(lag_between(position, active->base_position() + active->position().value));
      active->mark_held(held_mark());
    }
    if (end.offset > marks.durable.load(std::memory_order_relaxed))
      marks.durable.store(end.offset, std::memory_order_release);
    durable_position_ = position;
  }

  // Keeps the journal away from the log's end until the next flush.
  void unsettle() noexcept { settled_ = false; }

  void reserve_roll() { unsynced_.reserve(unsynced_.size() + 1); }

  // The active segment has a new file. `rolled` is its predecessor and needs reserve_roll(). Without
  // one, the next flush lists the segment in the manifest.
  void note_new_file(std::shared_ptr<SegmentFile> rolled) noexcept {
    if (rolled)
      unsynced_.push_back(std::move(rolled));
    else
      list_active_ = true;
    names_unsynced_ = true;
    settled_ = false;
  }

  // ---- under the append mutex, for the leader ----

  Result<void> sync_while_locked() {
    const SegmentWriter* const active = source_.written_segment();
    if (active == nullptr) return {};
    const LogPoint end = source_.seal_for_flush();
    if (end.position == synced_position_ && !names_unsynced_) return {};
    Files files = unsynced_;
    files.push_back(active->shared_file());
    VARVE_TRY(sync_or_fail(files, names_unsynced_));
    unsynced_.clear();
    names_unsynced_ = false;
    synced_position_ = end.position;
    advance(end);
    return {};
  }

  // The log ends there now, and its files are synced.
  void move_end(const LogPoint& end) noexcept {
    unsynced_.clear();
    names_unsynced_ = list_active_ = false;
    durable_position_ = synced_position_ = end.position;
    held_end_ = owed_end_ = 0;
    commit_.cover(end.offset);
    core_.marks.durable.store(end.offset, std::memory_order_release);
  }

 private:
  using Files = std::vector<std::shared_ptr<SegmentFile>>;  // older ones first

  struct Unsynced {
    Files files{};
    bool names = false;
    bool list_active = false;
    LogPoint end{};
    Position active_begin{};  // the range of the active segment, which is the last file
    Position active_end{};
  };

  static std::uint32_t lag_between(std::uint64_t durable, std::uint64_t position) noexcept {
    const std::uint64_t lag = (position - durable) / sync_lag_unit;
    return lag < sync_lag_unknown ? static_cast<std::uint32_t>(lag) : sync_lag_unknown;
  }

  // Seals what there is to flush and takes it. Returns false if there is nothing.
  Result<bool> take_unsynced(Reach reach, Unsynced& taken) {
    const bool all = reach == Reach::all;
    const std::lock_guard lock(mutex_);
    VARVE_TRY(source_.check_flush());
    const SegmentWriter* const active = source_.written_segment();
    if (active == nullptr) return false;
    taken.end =
        all ? source_.seal_for_flush() : LogPoint{active->base_offset(), active->base_position()};
    const bool listed = !all || !list_active_;
    if (taken.end.position <= synced_position_ && unsynced_.empty() && !names_unsynced_ && listed)
      return false;
    if (all) unsynced_.push_back(active->shared_file());  // first, because it may throw
    taken.files = std::exchange(unsynced_, {});
    commit_.cover(taken.end.offset);
    taken.names = std::exchange(names_unsynced_, false);
    if (all) {
      commit_.begin_full_flush();
      taken.active_begin = {synced_position_ - std::min(synced_position_, active->base_position())};
      taken.active_end = active->position();
      taken.list_active = std::exchange(list_active_, false);
    }
    return true;
  }

  // A sync write-protects each mapped page, and interrupts the other processors every time.
  // Unmapping many pages first does so once.
  static void unmap(const Unsynced& taken, Reach reach) noexcept {
    if (reach == Reach::rolled) {  // there may have been another roll since maintenance did so
      for (const auto& file : taken.files) file->mapping->finish();
    } else if (taken.active_end - taken.active_begin >= WritePolicy::large_sync_bytes) {
      taken.files.back()->mapping->finish_range(taken.active_begin, taken.active_end);
    }
  }

  // The system reports a failed sync only once, so even a lack of memory fails the log.
  Result<void> sync_or_fail(const Files& files, bool names) {
    Result<void> synced;
    if (!guarded([&] { synced = sync_files(files, names); }))
      synced = Error(std::make_error_code(std::errc::not_enough_memory));
    if (synced) return synced;
    core_.fail(synced.error());
    return core_.failure.answer();
  }

  // In this order, what is durable is always a prefix of the log.
  Result<void> sync_files(const Files& files, bool names) {
    for (const auto& file : files) {
      if (auto synced = file->file->sync(); !synced) return file->named(synced.error());
    }
    for (const auto& file : files) {
      if (file->mapping->faulted()) return not_stored(*file);
    }
    if (names) VARVE_TRY(core_.storage->sync_names());
    return {};
  }

  // Maintenance lists each rolled segment with its successor, but not the first one since the log
  // was opened. That file could otherwise go missing unnoticed.
  void list_first_segment(std::unique_lock<std::mutex>& lock) {
    bool listed = false;
    lock.unlock();
    (void)guarded([&] {
      listed = versions_.commit(FactsEdit{.tail = source_.unrecorded_after(0)}).has_value();
    });
    lock.lock();
    // The next flush tries again, unless the log is closing and may then have another writer.
    if (listed) return;
    if (!core_.closed.load()) list_active_ = true;
  }

  LogCore& core_;
  VersionSet& versions_;
  FlushSource& source_;
  std::mutex& mutex_;  // held for every change of the fields after commit_
  GroupCommit commit_;
  std::atomic<std::uint64_t> durable_position_;
  std::atomic<bool> settled_{false};
  std::uint64_t synced_position_;
  std::uint64_t held_end_ = 0;  // of the last append that waits for a sync
  std::uint64_t owed_end_ = 0;
  Files unsynced_;  // rolled since the last flush
  bool names_unsynced_ = false;
  bool list_active_ = false;  // the manifest does not list the active segment yet
};

}  // namespace varve::inline v0::detail
