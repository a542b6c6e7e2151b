// SegmentSet: the log's segments as readers see them, and the files of those that are being read.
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
#include "varve/detail/state/room.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

class SegmentWriter;

// The segment at the log's end, which is still growing.
struct ActiveView {
  std::shared_ptr<const SegmentFile> file{};
  std::shared_ptr<const GrowingIndex> index{};
  std::uint64_t id = 0;
  std::uint64_t base_offset = 0;
  std::shared_ptr<const SegmentWriter> writer{};  // null: another process has it
};

// An immutable list: sealed segments in order, then the active one, if there is one.
struct SegmentList {
  SegmentTable sealed{};
  std::shared_ptr<const ActiveView> active{};

  // The sealed segment that holds the offset.
  std::optional<SegmentMeta> find(std::uint64_t offset) const noexcept;
};

class SegmentSet {
 public:
  SegmentSet(std::shared_ptr<StorageBackend> storage, LogId log, std::uint32_t index_interval,
             Access access = Access::read_write)
      : storage_(std::move(storage)),
        log_(log),
        index_interval_(index_interval),
        watched_(access == Access::read_write) {}
  SegmentSet(const SegmentSet&) = delete;
  SegmentSet& operator=(const SegmentSet&) = delete;
  ~SegmentSet() {
    open_.clear();
    removed_.clear();
    count_open();
  }

  // Has every publish() update `room`. Must be called before the first.
  void report_to(Room& room) noexcept { room_ = &room; }

  // Goes up with every publish(); cheap to poll.
  std::uint64_t version() const noexcept { return version_.load(std::memory_order_acquire); }
  std::shared_ptr<const SegmentList> list() const;
  void publish(std::shared_ptr<const SegmentList> list) noexcept;

  // A change of the list in the making: nobody else changes it meanwhile, and publishing cannot
  // fail.
  struct Draft {
    std::unique_lock<std::mutex> lock{};
    std::shared_ptr<SegmentList> list{};  // a copy with room for one more
  };
  Draft draft();
  void publish(Draft draft) noexcept { publish(std::move(draft.list)); }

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

  std::shared_ptr<StorageBackend> storage_;
  LogId log_;
  std::uint32_t index_interval_;
  Room* room_ = nullptr;  // null: the log has no size limit
  std::atomic<std::uint64_t> version_{0};
  std::mutex update_mutex_;
  mutable std::mutex list_mutex_;  // held for a pointer's copy
  std::shared_ptr<const SegmentList> list_ = std::make_shared<SegmentList>();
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

inline std::optional<SegmentMeta> SegmentList::find(std::uint64_t offset) const noexcept {
  const std::size_t begun = sealed.count_before(
      [&](const SegmentMeta& segment) { return segment.base_offset <= offset; });
  if (begun == 0) return std::nullopt;
  const SegmentMeta segment = sealed[begun - 1];
  if (offset >= segment.end_offset) return std::nullopt;
  return segment;
}

inline std::shared_ptr<const SegmentList> SegmentSet::list() const {
  const std::lock_guard lock(list_mutex_);
  return list_;
}

inline SegmentSet::Draft SegmentSet::draft() {
  std::unique_lock lock(update_mutex_);
  auto copy = std::make_shared<SegmentList>(*list());
  copy->sealed.make_room();
  return {std::move(lock), std::move(copy)};
}

inline void SegmentSet::publish(std::shared_ptr<const SegmentList> list) noexcept {
  {
    const std::lock_guard lock(list_mutex_);
    list_.swap(list);
    if (room_ != nullptr) room_->set_sealed(list_->sealed);
  }
  version_.fetch_add(1, std::memory_order_release);
}

inline Result<Segment> SegmentSet::open(const SegmentMeta& meta) {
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
  const auto now = list()->find(meta.base_offset);
  if (!now || now->id != meta.id || now->end_position != meta.end_position) return segment;
  if (open_.size() >= keep_max()) forget_older_half();
  open_.insert_or_assign(meta.id, OpenedSegment{meta.base_offset, ++uses_, segment});
  count_open();
  return segment;
}

inline std::size_t SegmentSet::keep_max() {
  if (!watched_ && open_.size() >= open_unwatched && watch_) watched_ = watch_();
  if (!watched_) return open_unwatched;
  return open_in_process.load() < open_max ? open_max : open_few;
}

inline void SegmentSet::count_open() noexcept {
  const std::size_t now = open_.size() + removed_.size();
  open_in_process.fetch_add(now - std::exchange(open_counted_, now));
}

// Half of them at once: then finding those that were used longest ago costs next to nothing each.
inline void SegmentSet::forget_older_half() {
  std::vector<std::uint64_t> uses;
  uses.reserve(open_.size());
  for (const auto& [id, kept] : open_) uses.push_back(kept.used);
  const auto middle = uses.begin() + static_cast<std::ptrdiff_t>(uses.size() / 2);
  std::nth_element(uses.begin(), middle, uses.end());
  std::erase_if(open_, [&](const auto& one) { return one.second.used < *middle; });
}

inline void SegmentSet::forget(const std::vector<SegmentMeta>& segments) {
  const std::lock_guard lock(open_mutex_);
  for (const SegmentMeta& meta : segments) {
    auto one = open_.extract(meta.id);
    if (one && watch_ && watched_) removed_.push_back(std::move(one.mapped().segment));
  }
  count_open();
}

inline void SegmentSet::forget_below(std::uint64_t base_offset) {
  const std::lock_guard lock(open_mutex_);
  std::erase_if(open_, [&](const auto& one) { return one.second.base_offset < base_offset; });
  removed_.clear();
  count_open();
}

inline void SegmentSet::on_many(std::function<bool()> watch) {
  decltype(open_) before;
  decltype(removed_) removed;
  const std::lock_guard lock(open_mutex_);
  watch_ = std::move(watch);
  watched_ = false;
  open_.swap(before);
  removed_.swap(removed);
  count_open();
}

inline Deadline SegmentSet::close_removed(const std::function<bool(std::uint64_t id)>& is_listed) {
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
