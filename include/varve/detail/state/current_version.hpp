// CurrentVersion: the version that a log has now. It is published together with the watermarks and
// the history of truncations, so that readers find all three consistent.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "varve/detail/base/mutex.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/state/log_version.hpp"
#include "varve/detail/state/room.hpp"
#include "varve/detail/state/truncations.hpp"
#include "varve/detail/state/watermarks.hpp"

namespace varve::inline v0::detail {

// Where the watermarks go with a new version. Its facts have the start.
struct NewBounds {
  std::optional<std::uint64_t> end{};  // nullopt: appends may be running, and own the end
  std::uint64_t durable = 0;           // only with `end`
  // Offsets from `end` on no longer have the records that they had. Needs Truncations::reserve().
  std::optional<Truncations::Range> truncation{};
};

// Thread-safe. Its lock is never held during I/O or an allocation of unbounded size.
class CurrentVersion {
 public:
  using Pointer = std::shared_ptr<const LogVersion>;

  // Both outlive it. `room` is null if the log has no size limit.
  CurrentVersion(Watermarks& marks, Room* room) : marks_(marks), room_(room) {}

  Pointer get() const {
    const MutexLock lock(mutex_);
    return version_;
  }
  std::shared_ptr<const ManifestFacts> facts() const {
    const MutexLock lock(mutex_);
    return version_->facts;
  }
  std::shared_ptr<const SegmentList> list() const {
    const MutexLock lock(mutex_);
    return version_->segments;
  }
  Truncations& truncations() noexcept { return truncations_; }

  // These three are cheap to poll. The number goes up with every new list.
  std::uint64_t list_number() const noexcept { return number_.load(std::memory_order_acquire); }
  std::size_t rolled_count() const noexcept { return rolled_.load(std::memory_order_relaxed); }
  std::uint64_t rolled_bytes() const noexcept { return bytes_.load(std::memory_order_relaxed); }

  // Publishes `next`, unless `base` is given and is no longer current. Returns whether it did.
  bool publish(const LogVersion* base, Pointer next, const NewBounds& bounds = {}) noexcept {
    const MutexLock lock(mutex_);
    if (base != nullptr && base != version_.get()) return false;
    version_.swap(next);  // the previous one is destroyed without the lock
    const std::uint64_t start = version_->facts->start_offset;
    if (bounds.truncation) truncations_.add(*bounds.truncation, lock);
    // Readers take no lock for the watermarks. They must never find the start above the end, nor
    // an offset that the list lacks, so the range first shrinks to what both lists have.
    const std::uint64_t common_start = std::max(start, marks_.start.load());
    if (bounds.end) {
      const std::uint64_t kept = bounds.truncation ? bounds.truncation->end : *bounds.end;
      const std::uint64_t end = std::max(std::min(kept, marks_.end.load()), common_start);
      set_end(end, std::clamp(marks_.durable.load(), common_start, end));
    }
    marks_.start.store(common_start);
    if (version_->segments != next->segments) {
      if (room_ != nullptr) room_->set_sealed(version_->segments->sealed);
      number_.fetch_add(1, std::memory_order_release);
    }
    marks_.start.store(start);
    if (bounds.end) set_end(*bounds.end, bounds.durable);
    count_rolled();
    return true;
  }

  // A roll, which needs no manifest. It is begun before the new file gets its name, because
  // nothing may fail after that.
  class Roll {
   public:
    explicit Roll(CurrentVersion& current)
        : current_(&current),
          base_(current.get()),
          next_(new_shared<LogVersion>(*base_)),
          list_(new_shared<SegmentList>(*base_->segments)) {
      list_->sealed.reserve_one();
      next_->rolled.reserve(next_->rolled.size() + 1);
    }

    // `previous` was the active segment. Allocates, and so may throw, only if a commit has
    // published a version in the meantime.
    void publish(const std::optional<RolledSegment>& previous,
                 const std::shared_ptr<const ActiveView>& active) {
      for (;; *this = Roll(*current_)) {
        if (previous) {
          list_->sealed.push_back(previous->meta);
          next_->rolled.push_back(*previous);
        }
        list_->active = active;
        next_->segments = list_;
        if (current_->publish(base_.get(), next_)) return;
      }
    }

   private:
    CurrentVersion* current_;
    Pointer base_;
    std::shared_ptr<LogVersion> next_;
    std::shared_ptr<SegmentList> list_;
  };

 private:
  void set_end(std::uint64_t end, std::uint64_t durable) noexcept {
    marks_.durable.store(std::min(marks_.durable.load(), durable));
    marks_.end.store(end);
    marks_.durable.store(durable);
  }

  void count_rolled() noexcept VARVE_REQUIRES(mutex_) {
    std::uint64_t bytes = 0;
    for (const RolledSegment& one : version_->rolled) bytes += one.meta.end_position;
    bytes_.store(bytes, std::memory_order_relaxed);
    rolled_.store(version_->rolled.size(), std::memory_order_relaxed);
  }

  Truncations truncations_{mutex_};
  Watermarks& marks_;
  Room* const room_;
  mutable Mutex mutex_;
  Pointer version_ VARVE_GUARDED_BY(mutex_) = new_shared<LogVersion>();
  std::atomic<std::uint64_t> number_{0};
  std::atomic<std::size_t> rolled_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

}  // namespace varve::inline v0::detail
