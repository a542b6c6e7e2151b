// GroupCommit: lets the threads that wait for durability share one flush. It chooses the thread
// that flushes (the leader) and wakes the others. What a flush does is up to the caller.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "varve/detail/append/gathering.hpp"
#include "varve/detail/base/event_count.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/state/log_core.hpp"

namespace varve::inline v0::detail {

// Two facts about the flush that is under way (or the last one, if none is), in one atomic word
// because they change together: the offset below which it covers every record, and which of the two
// `Watermarks::covered` the threads that wait for it sleep on.
class Coverage {
 public:
  bool covers(std::uint64_t end) const noexcept { return std::min(end, end_max) <= word_ >> 1; }
  std::size_t turn() const noexcept { return word_ & 1; }
  std::size_t next_turn() const noexcept { return turn() ^ 1; }
  Coverage followed_by(std::uint64_t end) const noexcept {
    Coverage next;
    next.word_ = std::min(end, end_max) << 1 | next_turn();
    return next;
  }
  bool operator==(const Coverage&) const = default;

 private:
  static constexpr std::uint64_t end_max = ~std::uint64_t{0} >> 1;

  std::uint64_t word_ = 0;
};

// Thread-safe. Uses the watermarks and the failure state of `core`, which outlives it.
class GroupCommit {
  struct Release {
    void operator()(GroupCommit* commit) const noexcept { commit->release(); }
  };

 public:
  // The right to flush. There is one at a time. Destroying it wakes the waiters that the flush
  // covered, and one of the others to lead the next flush.
  using Lead = std::unique_ptr<GroupCommit, Release>;

  // `delays`: whether a leader waits briefly for more appends. See Gathering.
  GroupCommit(LogCore& core, bool delays) : core_(core), delays_(delays) {}

  // Waits until everything below `end` is durable; returns false at the deadline. Whenever this
  // thread is to lead, calls flush(Lead), which returns Result<void>. See
  // LogFlusher::wait_durable for `appended`.
  template <class Flush>
  Result<bool> wait_durable(std::uint64_t end, const Deadline& deadline, const Flush& flush,
                            bool appended = false) {
    Watermarks& marks = core_.marks;
    bool arrived = false;
    for (;;) {
      if (marks.durable.load(std::memory_order_acquire) >= end) return true;
      if (core_.failure.happened()) return core_.failure.answer();
      if (marks.end.load(std::memory_order_acquire) < end) {  // not yet appended
        if (appended) return true;
        VARVE_TRY_ASSIGN(const bool there,
                         wait_visible(core_, end - 1, Visible::appended, deadline));
        if (!there) return false;
        continue;
      }
      if (!std::exchange(arrived, true)) gathering_.arrive();
      // A thread in become_leader() needs a flush that begins after its call, so it goes first.
      // Otherwise appends that were just woken would win the race every time.
      if (claims_.load() == 0 && !flushing_.exchange(true)) {
        if (delays_) gathering_.wait();
        VARVE_TRY(flush(Lead(this)));
      } else if (!sleep(end, deadline)) {
        return marks.durable.load(std::memory_order_acquire) >= end;
      }
    }
  }

  // Waits until no flush is running, so that the caller's flush starts after this call.
  Lead become_leader() {
    Watermarks& marks = core_.marks;
    claims_.fetch_add(1);
    while (flushing_.exchange(true)) {
      const std::uint32_t key = marks.synced.prepare();
      if (flushing_.load())
        marks.synced.wait(key, std::nullopt);
      else
        marks.synced.cancel();
    }
    claims_.fetch_sub(1);
    return Lead(this);
  }

  // The rest is for the leader.

  // Announces that the flush covers every record below `end`. Nothing may be appended meanwhile.
  void cover(std::uint64_t end) noexcept { coverage_.store(coverage_.load().followed_by(end)); }

  // Bracket a flush that reaches the log's end. The delay before later flushes adapts to them.
  void begin_full_flush() noexcept { gathering_.begin(); }
  void end_full_flush(std::chrono::nanoseconds took) noexcept { gathering_.end(took); }

 private:
  // Whether a thread leads or is about to, and so will wake the sleepers.
  bool has_leader() const noexcept { return flushing_.load() || claims_.load() != 0; }

  // Sleeps until a flush covers `end` or this thread is woken to lead. False at the deadline.
  bool sleep(std::uint64_t end, const Deadline& deadline) {
    Watermarks& marks = core_.marks;
    const Coverage coverage = coverage_.load();
    EventCount& turn = marks.covered[coverage.covers(end) ? coverage.turn() : coverage.next_turn()];
    const std::uint32_t key = turn.prepare();
    // If a flush has begun since, the two turns have changed roles: a thread that sleeps on the
    // wrong one takes the wake-up that was meant for another.
    if (marks.durable.load() >= end || core_.failure.happened() || !has_leader() ||
        coverage_.load() != coverage) {
      turn.cancel();
      return true;
    }
    return turn.wait(key, deadline);
  }

  void release() noexcept {
    Watermarks& marks = core_.marks;
    const Coverage coverage = coverage_.load();
    flushing_.store(false);
    marks.covered[coverage.next_turn()].notify_one();
    marks.covered[coverage.turn()].notify_all();
    marks.synced.notify_all();
    marks.appended.notify_all();
  }

  LogCore& core_;
  const bool delays_;
  std::atomic<bool> flushing_{false};     // the thread that sets it is the leader
  std::atomic<std::uint32_t> claims_{0};  // threads in become_leader()
  std::atomic<Coverage> coverage_{};
  Gathering gathering_;
};

}  // namespace varve::inline v0::detail
