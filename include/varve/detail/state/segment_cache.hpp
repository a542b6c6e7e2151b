// SegmentCache: the mapped files of the sealed segments that were read last.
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

#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/segment_table.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/current_version.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

class SegmentCache {
 public:
  SegmentCache(const CurrentVersion& current, std::shared_ptr<StorageBackend> storage, LogId log,
               std::uint32_t index_interval, Access access = Access::read_write)
      : current_(current),
        storage_(std::move(storage)),
        log_(log),
        index_interval_(index_interval),
        watched_(access == Access::read_write) {}
  SegmentCache(const SegmentCache&) = delete;
  SegmentCache& operator=(const SegmentCache&) = delete;
  ~SegmentCache() {
    open_.clear();
    removed_.clear();
    count_open();
  }

  // Opens a sealed segment, or finds it among those that were opened last.
  Result<Segment> open(const SegmentMeta& meta);

  // How many were opened so far.
  std::uint64_t opened() const noexcept { return opened_.load(std::memory_order_relaxed); }

  // Forgets the open files of segments below `base_offset`, which are listed no more; readers keep
  // theirs.
  void forget_below(std::uint64_t base_offset);
  void forget(const std::vector<SegmentMeta>& segments);  // the same of these

  // For a log that another process writes. `watch` is called when more than a few are about to be
  // kept open, and returns whether it sees to it that close_removed() is called from then on. It
  // must call nothing here. Null: nobody will, nor does anybody write the log here any more. Then
  // the one before is called no more, and nothing is kept of what is open now.
  void on_many(std::function<bool()> watch);

  // Forgets the open files of segments whose id is not listed any more. Returns when to be called
  // again; nullopt: when on_many() says so.
  Deadline close_removed(const std::function<bool(std::uint64_t id)>& is_listed);

 private:
  // Under open_mutex_:
  std::size_t keep_max();
  void count_open() noexcept;  // after any change
  void forget_older_half();

  // Segments that all logs of the process keep open beyond those in use: two mappings each, of
  // which Linux gives a process 65,530. Once there are so many a log keeps but a few.
  static constexpr std::size_t open_max = 10'240;
  static constexpr std::size_t open_few = 16;

  // What another process removes takes room on the disk for as long as it is open here, and who has
  // read it may never look at the log again, and so never hear of that. Where nobody watches for it
  // a log keeps so few from the beginning.
  static constexpr std::size_t open_unwatched = 4;

  // How often somebody watches, and how many are closed at once. Whoever closes a removed file last
  // waits until its room is freed, and whoever flushes waits with him.
  static constexpr std::chrono::seconds watch_interval{1};
  static constexpr std::ptrdiff_t close_max = 16;

  struct OpenedSegment {
    std::uint64_t base_offset = 0;
    std::uint64_t used = 0;  // when: a later one is greater
    Segment segment;
  };

  const CurrentVersion& current_;
  std::shared_ptr<StorageBackend> storage_;
  LogId log_;
  std::uint32_t index_interval_;
  std::mutex open_mutex_;
  std::unordered_map<std::uint64_t, OpenedSegment> open_;  // by id
  std::size_t open_counted_ = 0;
  std::function<bool()> watch_{};
  bool watched_;  // somebody closes what is removed: who writes the log here, or whom watch_ began
  std::vector<Segment> removed_{};  // forgotten, and to be closed by who watches, not by readers
  std::uint64_t uses_ = 0;
  std::atomic<std::uint64_t> opened_{0};
};

VARVE_EXPORT extern constinit std::atomic<std::size_t> open_in_process;

inline Result<Segment> SegmentCache::open(const SegmentMeta& meta) {
  {
    const std::lock_guard lock(open_mutex_);
    const auto kept = open_.find(meta.id);
    if (kept != open_.end()) {
      const StorageMapping& mapping = *kept->second.segment.file()->mapping;
      // Where replicas took entries back it may have ended elsewhere. What faulted stays unreadable
      // in that mapping, though its medium may be well again.
      if (mapping.size() == meta.end_position && !mapping.faulted()) {
        kept->second.used = ++uses_;
        return Segment(meta, kept->second.segment.file(), kept->second.segment.index());
      }
    }
  }
  auto opened = Segment::open(*storage_, meta, log_, index_interval_);
  if (!opened && opened.error().code() == std::errc::not_enough_memory) {
    // The process has run out of mappings: those kept for a later use are the first to go.
    forget_below(std::numeric_limits<std::uint64_t>::max());
    opened = Segment::open(*storage_, meta, log_, index_interval_);
  }
  if (!opened) return opened;
  Segment segment = *std::move(opened);
  opened_.fetch_add(1, std::memory_order_relaxed);
  const std::lock_guard lock(open_mutex_);
  // A reader may go by an older list. If the segment is not listed any more, forget() was already
  // called for it, so it must not be kept.
  const auto now = current_.list()->find(meta.base_offset);
  if (!now || now->id != meta.id || now->end_position != meta.end_position) return segment;
  if (open_.size() >= keep_max()) forget_older_half();
  open_.insert_or_assign(meta.id, OpenedSegment{meta.base_offset, ++uses_, segment});
  count_open();
  return segment;
}

inline std::size_t SegmentCache::keep_max() {
  if (!watched_ && open_.size() >= open_unwatched && watch_) watched_ = watch_();
  if (!watched_) return open_unwatched;
  return open_in_process.load() < open_max ? open_max : open_few;
}

inline void SegmentCache::count_open() noexcept {
  const std::size_t now = open_.size() + removed_.size();
  open_in_process.fetch_add(now - std::exchange(open_counted_, now));
}

// Half of them at once: then finding those that were used longest ago costs next to nothing each.
inline void SegmentCache::forget_older_half() {
  std::vector<std::uint64_t> uses;
  uses.reserve(open_.size());
  for (const auto& [id, kept] : open_) uses.push_back(kept.used);
  const auto middle = uses.begin() + static_cast<std::ptrdiff_t>(uses.size() / 2);
  std::nth_element(uses.begin(), middle, uses.end());
  std::erase_if(open_, [&](const auto& one) { return one.second.used < *middle; });
}

inline void SegmentCache::forget(const std::vector<SegmentMeta>& segments) {
  const std::lock_guard lock(open_mutex_);
  for (const SegmentMeta& meta : segments) {
    auto one = open_.extract(meta.id);
    if (one && watch_ && watched_) removed_.push_back(std::move(one.mapped().segment));
  }
  count_open();
}

inline void SegmentCache::forget_below(std::uint64_t base_offset) {
  const std::lock_guard lock(open_mutex_);
  std::erase_if(open_, [&](const auto& one) { return one.second.base_offset < base_offset; });
  removed_.clear();
  count_open();
}

inline void SegmentCache::on_many(std::function<bool()> watch) {
  decltype(open_) before;
  decltype(removed_) removed;
  const std::lock_guard lock(open_mutex_);
  watch_ = std::move(watch);
  watched_ = false;
  open_.swap(before);
  removed_.swap(removed);
  count_open();
}

inline Deadline SegmentCache::close_removed(
    const std::function<bool(std::uint64_t id)>& is_listed) {
  std::vector<Segment> closing;  // without the lock
  const std::lock_guard lock(open_mutex_);
  std::erase_if(open_, [&](auto& one) {
    if (is_listed(one.first)) return false;
    removed_.push_back(std::move(one.second.segment));
    return true;
  });
  const auto some = removed_.end() - std::min(std::ssize(removed_), close_max);
  closing.assign(std::move_iterator(some), std::move_iterator(removed_.end()));
  removed_.erase(some, removed_.end());
  count_open();
  watched_ = !removed_.empty() || open_.size() > open_unwatched;
  if (!watched_) return std::nullopt;
  const auto now = std::chrono::steady_clock::now();
  return removed_.empty() ? now + watch_interval : now;
}

}  // namespace varve::inline v0::detail
