// WatchHub: the pending watches of all logs in a process, and the loop that calls their handlers.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>

#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/runner.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0::detail {

struct WatchRequest {
  std::uint64_t offset = 0;
  Visible visible = Visible::committed;
  // For a Reader: any suffix truncation after this many ends the wait.
  std::optional<std::uint64_t> truncations_seen{};
  WatchHandler ready{};
  bool for_room = false;  // waits for Room instead of a record
  // Of a named Reader: see ReaderPosition::tend().
  std::weak_ptr<ReaderPosition> position{};
  Deadline tend_at{};
};

// Thread-safe. A writer wakes the hub through a WatchedEvent. A read-only log is polled, because
// its writer is another process, which can wake only a thread that sleeps on that one log.
class WatchHub {
 public:
  struct Ticket {
    const WatchedEvent* event = nullptr;
    std::uint64_t id = 0;
  };

  // `listener` must pass its event to wake().
  explicit WatchHub(WatchedEvent::Listener listener) : listener_(listener) {}

  Ticket add(const std::shared_ptr<LogCore>& core, WatchRequest request) {
    WatchedEvent& event = request.for_room                      ? core->room.changed()
                          : request.visible == Visible::durable ? core->marks.synced
                                                                : core->marks.appended;
    // Allocated first, so that a lack of memory changes nothing.
    Requests staged;
    staged.emplace(0, std::move(request));
    Groups fresh(1);
    fresh.front().core = core;
    fresh.front().event = &event;

    std::unique_lock lock(mutex_);
    const auto [entry, is_new] = groups_.try_emplace(&event, fresh.begin());
    const Groups::iterator group = entry->second;
    if (is_new) {
      group->list = &idle_;
      idle_.splice(idle_.end(), fresh);
    }
    auto node = staged.extract(staged.begin());
    const std::uint64_t id = node.key() = ++last_id_;
    const WatchRequest& added = group->requests.insert(std::move(node)).position->second;
    event.arm(listener_);
    if (core->refresher || added.tend_at || state_of(*core, added) != State::waiting) {
      group->quiet_since = Clock::now();
      move_to(due_, group);
      lock.unlock();
      has_work_.notify_one();
    }
    return {&event, id};
  }

  // See Watch::cancel.
  bool cancel(const Ticket& ticket) noexcept {
    Groups emptied;  // these two may own the application's objects, so they outlive the lock
    Requests::node_type removed;
    std::unique_lock lock(mutex_);
    if (const auto entry = groups_.find(ticket.event); entry != groups_.end()) {
      removed = entry->second->requests.extract(ticket.id);
      remove_if_empty(entry->second, emptied);
      if (groups_.empty()) has_work_.notify_one();  // starts the time until serve() returns false
    }
    if (!runner_.runs_here()) returned_.wait(lock, [&] { return calling_ != ticket.id; });
    return !removed.empty();
  }

  // May be called under any lock of a log.
  void wake(const WatchedEvent& event) noexcept {
    {
      const std::lock_guard lock(mutex_);
      const auto entry = groups_.find(&event);
      if (entry == groups_.end()) return;
      move_to(due_, entry->second);
    }
    has_work_.notify_one();
  }

  bool empty() noexcept {
    const std::lock_guard lock(mutex_);
    return groups_.empty();
  }

  // Sleeps until a log may have changed, and calls the handlers that are ready. Returns false instead
  // after a second without watches. One thread at a time.
  bool serve() noexcept {
    const Runner::Scope running(runner_);
    Groups emptied;
    std::unique_lock lock(mutex_);
    if (!await_due(lock)) return false;
    const auto group = due_.begin();
    move_to(idle_, group);
    serving_ = &*group;
    group->event->arm(listener_);
    call_ready(*group, lock);
    const Deadline tend_at = tend_positions(*group, lock);
    serving_ = nullptr;
    if (group->list == &idle_) {
      if (group->core->refresher)
        schedule_poll(group);
      else if (tend_at)
        schedule_at(group, *tend_at);
    }
    remove_if_empty(group, emptied);
    return true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Requests = std::map<std::uint64_t, WatchRequest>;  // by id

  // The watches that wait for one event of one log.
  struct Group {
    std::shared_ptr<LogCore> core{};
    WatchedEvent* event = nullptr;
    Requests requests{};
    std::list<Group>* list = nullptr;  // the one that holds it
    Clock::time_point quiet_since{};
    Clock::time_point poll_at{};
  };
  using Groups = std::list<Group>;

  enum class State : std::uint8_t { waiting, readable, failed, closed };

  static State state_of(const LogCore& core, const WatchRequest& request) noexcept {
    // These first: what is visible after them does not change any more.
    const bool failed = core.failure.happened();
    const bool over = core.refresher ? core.closed.load() : is_over(core, request.visible);
    if (request.for_room ? !failed && !over && core.room.is_available()
                         : request.offset < core.visible_end(request.visible))
      return State::readable;
    if (request.truncations_seen && *request.truncations_seen != core.truncations.count().load())
      return State::readable;
    if (failed) return State::failed;
    return over ? State::closed : State::waiting;
  }

  static void move_to(Groups& list, Groups::iterator group) noexcept {
    if (group->list != &list) list.splice(list.end(), *std::exchange(group->list, &list), group);
  }

  void remove_if_empty(Groups::iterator group, Groups& emptied) noexcept {
    if (!group->requests.empty() || &*group == serving_) return;
    groups_.erase(group->event);
    move_to(emptied, group);
  }

  bool await_due(std::unique_lock<std::mutex>& lock) noexcept {
    for (;;) {
      if (next_poll_ && *next_poll_ <= Clock::now()) collect_polls();
      if (!due_.empty()) return true;
      if (next_poll_)
        has_work_.wait_until(lock, *next_poll_);
      else if (!groups_.empty())
        has_work_.wait(lock);
      else if (has_work_.wait_for(lock, std::chrono::seconds(1)) == std::cv_status::timeout &&
               groups_.empty())
        return false;
    }
  }

  void collect_polls() noexcept {
    const auto now = Clock::now();
    next_poll_.reset();
    for (auto next = polled_.begin(); next != polled_.end();) {
      const auto group = next++;
      if (group->poll_at <= now)
        move_to(due_, group);
      else
        be_called_at(next_poll_, group->poll_at);
    }
  }

  // The longer a log is quiet, the less often it is polled. Together, quiet logs are polled about
  // 2,000 times a second at most.
  void schedule_poll(Groups::iterator group) noexcept {
    using namespace std::chrono_literals;
    const auto now = Clock::now();
    const auto longest = std::max<Clock::duration>(20ms, 500us * std::ssize(polled_));
    const auto pause = std::clamp<Clock::duration>((now - group->quiet_since) / 16, 1ms, longest);
    schedule_at(group, std::chrono::floor<std::chrono::milliseconds>(now + pause));
  }

  void schedule_at(Groups::iterator group, Clock::time_point time) noexcept {
    group->poll_at = time;
    be_called_at(next_poll_, time);
    move_to(polled_, group);
  }

  // Returns when the next position is due. Releases the lock while it tends one.
  static Deadline tend_positions(Group& group, std::unique_lock<std::mutex>& lock) noexcept {
    Deadline earliest;
    for (auto next = group.requests.begin(); next != group.requests.end();) {
      const std::uint64_t id = next->first;
      Deadline tend_at = next->second.tend_at;
      if (tend_at && *tend_at <= Clock::now()) {
        auto position = next->second.position.lock();
        lock.unlock();
        tend_at = position ? position->tend() : std::nullopt;
        position.reset();
        lock.lock();
        if (next = group.requests.find(id); next != group.requests.end())
          next->second.tend_at = tend_at;
        next = group.requests.upper_bound(id);
      } else {
        ++next;
      }
      if (tend_at) be_called_at(earliest, *tend_at);
    }
    return earliest;
  }

  // Releases the lock while it reads a file or calls a handler.
  void call_ready(Group& group, std::unique_lock<std::mutex>& lock) noexcept {
    LogCore& core = *group.core;
    const std::uint64_t last = last_id_;  // a handler that watches again must not starve other logs
    Result<void> refreshed;
    if (core.refresher) {
      const bool awaits_sync = std::ranges::any_of(group.requests, [&](const auto& one) {
        const std::uint64_t offset = one.second.offset;
        return offset < core.marks.end.load() && offset >= core.visible_end(one.second.visible);
      });
      lock.unlock();
      refreshed = or_no_memory([&]() -> Result<void> {
        auto result = core.refresher->refresh_end();
        if (result && awaits_sync) result = core.refresher->sync_if_abandoned();
        return result ? result : in_log(*core.storage, result.error());
      });
      lock.lock();
    }
    for (auto next = group.requests.begin(); next != group.requests.end() && next->first <= last;) {
      const State state = state_of(core, next->second);
      if (state == State::waiting && refreshed) {
        ++next;
        continue;
      }
      const std::uint64_t id = calling_ = next->first;
      WatchHandler ready = std::exchange(next->second.ready, nullptr);
      group.requests.erase(next);
      lock.unlock();
      const Result<void> result = or_no_memory([&]() -> Result<void> {
        if (state == State::failed) return core.failure.answer();
        if (state == State::closed) return Errc::closed;
        return state == State::readable ? Result<void>() : refreshed;
      });
      (void)guarded([&] { ready(result); });
      ready = nullptr;
      lock.lock();
      calling_ = 0;
      returned_.notify_all();
      next = group.requests.upper_bound(id);
    }
  }

  template <class Action>
  static Result<void> or_no_memory(const Action& action) noexcept {
    Result<void> result = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)guarded([&] { result = action(); });
    return result;
  }

  const WatchedEvent::Listener listener_;
  std::mutex mutex_;  // no other lock is taken while it is held
  std::condition_variable has_work_;
  std::condition_variable returned_;
  Groups idle_;    // wait for their event
  Groups polled_;  // wait for their poll_at
  Groups due_;
  std::unordered_map<const WatchedEvent*, Groups::iterator> groups_;
  Deadline next_poll_;
  std::uint64_t last_id_ = 0;
  std::uint64_t calling_ = 0;  // the id whose handler is running
  const Group* serving_ = nullptr;
  Runner runner_;
};

}  // namespace varve::inline v0::detail
