// SegmentCache: keeps sealed segments mapped between reads.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/detail/state/tasks.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

VARVE_EXPORT extern constinit std::atomic<std::size_t> open_in_process;

// Whether new mappings are locked in memory, as they are after mlockall(MCL_FUTURE).
VARVE_EXPORT bool locks_new_mappings() noexcept;

// Three limits apply: a count, an idle time, and Options::page_cache_bytes. Only segments that are
// being read at random may exceed the bytes, and only if the system can reclaim their pages. A
// reader keeps its own segment mapped in any case. Thread-safe.
class SegmentCache {
 public:
  // A segment is closed when it was not opened for a whole period.
  static constexpr std::chrono::milliseconds idle_period{30'000};
  // The period for those that exceed the bytes.
  static constexpr std::chrono::milliseconds excess_period{1000};

  // Borrows `current`, `options` and `tasks`. The timer is Work::close_idle, which must call
  // close_idle(), or close_removed() in a read-only log.
  SegmentCache(const CurrentVersion& current, std::shared_ptr<StorageBackend> storage, LogId log,
               const Options& options, Tasks& tasks)
      : current_(current),
        options_(options),
        tasks_(tasks),
        storage_(std::move(storage)),
        log_(log),
        writes_(options.access == Access::read_write) {}
  SegmentCache(const SegmentCache&) = delete;
  SegmentCache& operator=(const SegmentCache&) = delete;
  ~SegmentCache() { open_in_process.fetch_sub(counted_); }

  // Maps a sealed segment, or finds it in the cache. Readers pass the offset that they will read.
  Result<Segment> open(const SegmentMeta& meta, std::optional<std::uint64_t> offset = {});

  // How many segments were mapped so far.
  std::uint64_t opened() const noexcept { return opened_.load(std::memory_order_relaxed); }

  // A reader has read through the segment and released it, and has so scanned `scanned_bytes`.
  // Drops it if those or the cache exceed the bytes, unless it is also read at random. Dropping the
  // last one keeps a scan from evicting what others use, here and in the system's page cache.
  void finish_scan(const SegmentMeta& meta, std::uint64_t scanned_bytes);

  // Drop segments that are no longer listed.
  void forget_below(std::uint64_t base_offset);
  void forget(const std::vector<SegmentMeta>& segments);

  // The log is closing: drops all segments, and keeps only a few from now on.
  void close();

  // Closes up to `count_max` idle segments. Returns when to call it again, or nullopt if nothing is
  // mapped.
  Deadline close_idle(std::size_t count_max = close_max);

  // The same for a read-only log. Also closes the segments that the writer has deleted.
  Deadline close_removed(const std::function<bool(std::uint64_t id)>& is_listed);

 private:
  // For all logs of the process. A segment takes two mappings, of the 65,530 that Linux allows.
  // Beyond that, each log keeps open_few.
  static constexpr std::size_t open_max = 10'240;
  static constexpr std::size_t open_few = 16;

  // A deleted file takes disk space while it is mapped. So a read-only log keeps only this many
  // segments unless its timer looks for deletions.
  static constexpr std::size_t open_unwatched = 4;
  static constexpr std::chrono::seconds watch_interval{1};

  // Per call of the timer. Closing a deleted file frees its blocks, which delays syncs.
  static constexpr std::size_t close_max = 16;

  struct Entry {
    Segment segment;
    std::uint64_t used = 0;    // the value of uses_ at its last use
    std::uint64_t offset = 0;  // at which a reader opened it last
    bool random = false;       // a reader has opened it below that offset
  };
  using Entries = std::unordered_map<std::uint64_t, Entry>;  // by id

  enum class Close : std::uint8_t { now, by_timer };

  // These need mutex_.
  Entries::iterator drop(Entries::iterator entry, Close close = Close::now);
  template <class Predicate>
  void drop_if(Close close, const Predicate& matches);
  void drop_older_half();
  bool has_excess() const noexcept {
    return options_.page_cache_bytes && bytes_ > *options_.page_cache_bytes;
  }
  void drop_excess();
  std::size_t capacity() const noexcept;
  void update_count() noexcept;

  const CurrentVersion& current_;
  const Options& options_;
  Tasks& tasks_;
  std::shared_ptr<StorageBackend> storage_;
  LogId log_;
  std::atomic<std::uint64_t> opened_{0};

  std::mutex mutex_;
  Entries entries_;
  std::vector<Segment> closing_;  // dropped, for the timer to close
  std::uint64_t bytes_ = 0;       // of entries_
  std::size_t counted_ = 0;       // in open_in_process
  bool writes_;                   // this log deletes its segments itself
  bool timer_runs_ = false;

  // Uses are counted instead of timed, so that a read needs no clock.
  std::uint64_t uses_ = 0;
  std::uint64_t period_uses_ = 0;  // uses_ when the period began
  std::chrono::milliseconds period_begin_{0};
};

inline Result<Segment> SegmentCache::open(const SegmentMeta& meta,
                                          std::optional<std::uint64_t> offset) {
  {
    const std::lock_guard lock(mutex_);
    if (const auto found = entries_.find(meta.id); found != entries_.end()) {
      Entry& entry = found->second;
      const StorageMapping& mapping = *entry.segment.file()->mapping;
      // A replica may have truncated it, and a mapping that has faulted stays unreadable.
      if (mapping.size() == meta.end_position && !mapping.faulted()) {
        entry.used = ++uses_;
        if (offset && *offset < std::exchange(entry.offset, *offset)) entry.random = true;
        return Segment(meta, entry.segment.file(), entry.segment.index());
      }
    }
  }
  auto opened = Segment::open(*storage_, meta, log_, options_.index_interval_bytes);
  if (!opened && opened.error().code() == std::errc::not_enough_memory) {
    forget_below(std::numeric_limits<std::uint64_t>::max());  // the process is out of mappings
    opened = Segment::open(*storage_, meta, log_, options_.index_interval_bytes);
  }
  if (!opened) return opened;
  Segment segment = *std::move(opened);
  opened_.fetch_add(1, std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  // The caller's list may be old. forget() has already run for a segment that is no longer listed.
  const auto now = current_.list()->find(meta.base_offset);
  if (!now || now->id != meta.id || now->end_position != meta.end_position) return segment;
  if (!timer_runs_ && (writes_ || entries_.size() >= open_unwatched))
    timer_runs_ = tasks_.wake(Work::close_idle);
  if (entries_.size() >= capacity()) drop_older_half();
  if (const auto old = entries_.find(meta.id); old != entries_.end()) drop(old);
  entries_.emplace(meta.id, Entry{segment, ++uses_, offset.value_or(0)});
  const bool had_excess = has_excess();
  bytes_ += meta.end_position;
  if (has_excess() && locks_new_mappings()) drop_excess();
  // A writer's timer may sleep for all of idle_period.
  if (has_excess() && !had_excess && writes_) tasks_.wake(Work::close_idle);
  update_count();
  return segment;
}

inline void SegmentCache::finish_scan(const SegmentMeta& meta, std::uint64_t scanned_bytes) {
  const bool is_long = options_.page_cache_bytes && scanned_bytes > *options_.page_cache_bytes;
  {
    const std::lock_guard lock(mutex_);
    if (!is_long && !has_excess()) return;
    if (const auto found = entries_.find(meta.id); found != entries_.end()) {
      if (found->second.random) return;
      drop(found);
      update_count();
    }
  }
  if (!is_long) return;
  // The newest bytes stay for the readers that follow the writer.
  const auto list = current_.list();
  if (list->sealed.empty() ||
      meta.next_position() + *options_.page_cache_bytes > list->sealed.back().next_position())
    return;
  if (const auto file = storage_->open(meta.name(), OpenMode::read)) (*file)->drop_cache();
}

inline void SegmentCache::forget_below(std::uint64_t base_offset) {
  const std::lock_guard lock(mutex_);
  closing_.clear();
  drop_if(Close::now,
          [&](const Entry& entry) { return entry.segment.meta().base_offset < base_offset; });
}

inline void SegmentCache::forget(const std::vector<SegmentMeta>& segments) {
  const std::lock_guard lock(mutex_);
  // In a read-only log the caller is a reader, which must not wait until a file's blocks are freed.
  const Close close = !writes_ && timer_runs_ ? Close::by_timer : Close::now;
  for (const SegmentMeta& meta : segments)
    if (const auto found = entries_.find(meta.id); found != entries_.end()) drop(found, close);
  update_count();
}

inline void SegmentCache::close() {
  Entries entries;  // both are closed without the lock
  std::vector<Segment> closing;
  const std::lock_guard lock(mutex_);
  writes_ = false;
  timer_runs_ = false;
  entries_.swap(entries);
  closing_.swap(closing);
  bytes_ = 0;
  update_count();
}

inline Deadline SegmentCache::close_idle(std::size_t count_max) {
  std::vector<Segment> closing;  // closed without the lock
  const std::lock_guard lock(mutex_);
  std::chrono::milliseconds wait = idle_period;
  if (!entries_.empty()) {
    const std::chrono::milliseconds now{now_ms(options_.environment.get(), Precision::exact)};
    const bool is_over = now < period_begin_ || now >= period_begin_ + idle_period;
    if (is_over || (has_excess() && now >= period_begin_ + excess_period)) {
      drop_if(Close::by_timer, [&](const Entry& entry) {
        return entry.used <= period_uses_ && (is_over || has_excess());
      });
      period_uses_ = uses_;
      period_begin_ = now;
    }
    if (has_excess()) wait = excess_period;
    wait -= now - period_begin_;
  }
  const auto first =
      closing_.end() - static_cast<std::ptrdiff_t>(std::min(closing_.size(), count_max));
  closing.assign(std::move_iterator(first), std::move_iterator(closing_.end()));
  closing_.erase(first, closing_.end());
  update_count();
  if (counted_ != 0) return deadline_after(closing_.empty() ? wait : wait.zero());
  timer_runs_ = false;
  return std::nullopt;
}

inline Deadline SegmentCache::close_removed(
    const std::function<bool(std::uint64_t id)>& is_listed) {
  {
    const std::lock_guard lock(mutex_);
    drop_if(Close::by_timer,
            [&](const Entry& entry) { return !is_listed(entry.segment.meta().id); });
  }
  Deadline next = close_idle();
  if (next) be_called_in(next, watch_interval);
  return next;
}

inline SegmentCache::Entries::iterator SegmentCache::drop(Entries::iterator entry, Close close) {
  Segment& segment = entry->second.segment;
  const std::uint64_t bytes = segment.meta().end_position;
  if (close == Close::by_timer) closing_.push_back(std::move(segment));
  bytes_ -= bytes;
  return entries_.erase(entry);
}

template <class Predicate>
void SegmentCache::drop_if(Close close, const Predicate& matches) {
  for (auto entry = entries_.begin(); entry != entries_.end();)
    entry = matches(entry->second) ? drop(entry, close) : std::next(entry);
  update_count();
}

// Half at once, so that the search for the least recently used costs little for each.
inline void SegmentCache::drop_older_half() {
  std::vector<std::uint64_t> uses;
  uses.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) uses.push_back(entry.used);
  const auto middle = uses.begin() + static_cast<std::ptrdiff_t>(uses.size() / 2);
  std::nth_element(uses.begin(), middle, uses.end());
  drop_if(Close::now, [&](const Entry& entry) { return entry.used < *middle; });
}

// The least recently used first. The last one stays, or each read of it would map it again.
inline void SegmentCache::drop_excess() {
  const auto last_use = [](const Entries::value_type& one) { return one.second.used; };
  while (has_excess() && entries_.size() > 1)
    drop(std::ranges::min_element(entries_, {}, last_use));
}

inline std::size_t SegmentCache::capacity() const noexcept {
  if (!writes_ && !timer_runs_) return open_unwatched;
  return open_in_process.load() < open_max ? open_max : open_few;
}

inline void SegmentCache::update_count() noexcept {
  const std::size_t now = entries_.size() + closing_.size();
  open_in_process.fetch_add(now - std::exchange(counted_, now));
}

}  // namespace varve::inline v0::detail
