// SharedFlush: the group commit of a journal. One of the waiting threads copies the new frames of
// all logs into the journal, syncs it, and tells each log.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "varve/detail/append/gathering.hpp"
#include "varve/detail/base/event_count.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/journal/journal_store.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Only note_append() may be called under a lock of a member.
class SharedFlush {
 public:
  class Member {
   public:
    // Adds its unsynced frames, if it has any that belong in the journal.
    virtual bool collect(RoundBuffer& round) = 0;
    // What it has just added is durable.
    virtual void publish(std::chrono::nanoseconds took) noexcept = 0;
    // Syncs its own files. Returns the lease whose earlier records are no longer needed, or 0.
    virtual std::uint64_t write_back() = 0;
    // The journal has stored the renewals of all leases durably.
    virtual void note_renewals() = 0;

   protected:
    virtual ~Member() = default;

   private:
    friend class SharedFlush;
    std::uint64_t number_ = 0;  // 0: detached
    bool held_ = false;         // by a write-back
    std::atomic<bool> listed_{false};
    Member* next_listed_ = nullptr;
    Member* next_collected_ = nullptr;
  };

  // `wake` asks for a write-back, and must not block.
  SharedFlush(JournalStore& store, std::function<void()> wake)
      : store_(store), wake_(std::move(wake)) {}

  JournalStore& store() const noexcept { return store_; }

  void attach(Member& member) {
    const std::lock_guard lock(mutex_);
    members_.emplace(++attached_, &member);
    member.number_ = attached_;
  }

  // Returns when no thread uses the member any more.
  void detach(Member& member) noexcept {
    std::unique_lock lock(mutex_);
    members_.erase(std::exchange(member.number_, 0));
    Member** link = &listed_;
    while (*link != nullptr && *link != &member) link = &(*link)->next_listed_;
    if (*link != nullptr) *link = member.next_listed_;
    const std::uint64_t round = started_;
    unused_.wait(lock, [&] { return finished_ >= round && !member.held_; });
  }

  // Includes the member in the next round.
  void note_append(Member& member) noexcept {
    if (member.listed_.load()) return;
    const std::lock_guard lock(mutex_);
    if (member.number_ == 0 || member.listed_.exchange(true)) return;
    member.next_listed_ = std::exchange(listed_, &member);
  }

  // Returns when is_done(), at the deadline, or after a round that began during this call.
  // `gathers`: other threads probably wait too; see Gathering.
  template <class IsDone>
  void flush(const IsDone& is_done, const Deadline& deadline, bool gathers) noexcept {
    const std::uint64_t round = started_ + 1;
    if (gathers) gathering_.arrive();
    for (;;) {
      const std::uint32_t key = ended_.prepare();
      if (finished_ >= round || is_done()) return ended_.cancel();
      if (!running_.exchange(true)) break;
      if (!ended_.wait(key, deadline)) return;
    }
    ended_.cancel();
    if (const Deadline due = std::exchange(next_round_, std::nullopt))
      std::this_thread::sleep_until(std::min(*due, deadline.value_or(*due)));
    if (gathers) gathering_.wait();
    run_round();
    {
      const std::lock_guard lock(mutex_);
      ++finished_;
    }
    running_ = false;
    ended_.notify_all();
    unused_.notify_all();
  }

  // One thread at a time.
  Result<void> write_back() {
    written_back_ = 0;
    const auto begun = store_.begin_write_back();
    const auto cut = begun.value_or(std::nullopt);
    for_each_member([&](Member& member) {
      const std::uint64_t lease = member.write_back();
      if (cut) store_.written_back(lease, *cut);
    });
    if (!begun.has_value()) return begun.error();
    if (!cut) return {};
    VARVE_TRY(store_.end_write_back(*cut));
    if (cut->renews && !renewing_) renewing_ = Cursor();
    if (renewing_) note_renewals();
    return cut->resumes ? write_back() : Result<void>();
  }

 private:
  Member* take_listed() noexcept {
    const std::lock_guard lock(mutex_);
    ++started_;
    return std::exchange(listed_, nullptr);
  }

  // After a failure no member is told, so their waiters sync their own files.
  void run_round() noexcept {
    const auto begin = std::chrono::steady_clock::now();
    gathering_.begin();
    Member* next = take_listed();
    if (next == nullptr) return;
    Member* collected = nullptr;
    bool good = true;
    {
      JournalStore::Round round(store_);
      RoundBuffer* const buffer = round.buffer();
      const auto attempt = [&](const auto& step) {
        if (good && (buffer == nullptr || !guarded([&] { good = step().has_value(); })))
          good = false;
      };
      while (next != nullptr) {
        Member& member = *std::exchange(next, next->next_listed_);
        member.listed_ = false;
        attempt([&]() -> Result<void> {
          if (buffer->is_full()) VARVE_TRY(round.commit());
          if (member.collect(*buffer)) member.next_collected_ = std::exchange(collected, &member);
          return {};
        });
      }
      if (collected == nullptr) return;
      if (buffer->body_bytes() != 0) attempt([&] { return round.commit(); });
    }
    const auto took = std::chrono::steady_clock::now() - begin;
    gathering_.end(took);
    if (const auto delay = store_.delay_after_round(written_back_, took); delay.count() != 0)
      next_round_ = begin + took + delay;
    for (; good && collected != nullptr; collected = collected->next_collected_)
      collected->publish(took);
    if (store_.needs_write_back()) wake_();
  }

  // How far for_each_member() is. Under mutex_.
  struct Cursor {
    std::uint64_t number = 0;
    std::size_t visited = 0;
  };

  template <class Visit>
  bool visit_next(Cursor& cursor, const Visit& visit) noexcept {
    Member* const member = hold_next(cursor);
    if (member == nullptr) return false;
    (void)guarded([&] { visit(*member); });
    const std::lock_guard lock(mutex_);
    member->held_ = false;
    unused_.notify_all();
    return true;
  }

  // Each log stores its manifest for this. So that the journal does not fill meanwhile, it pauses
  // when a write-back is due, and goes on after that.
  void note_renewals() noexcept {
    constexpr std::size_t members_min = 64;
    for (std::size_t count = 0; count < members_min || !store_.needs_write_back(); ++count) {
      if (!visit_next(*renewing_, [](Member& member) { member.note_renewals(); }))
        return renewing_.reset();
    }
  }

  // Visits one member after the other, which leaves the disk to the rounds. While that is too
  // slow, helper threads join, because a full journal costs each log a sync per append.
  template <class Visit>
  void for_each_member(const Visit& visit) noexcept {
    Cursor cursor;
    const auto catch_up = [&] {
      while (visit_next(cursor, visit) && is_behind(cursor)) {
      }
    };
    while (visit_next(cursor, visit))
      if (is_behind(cursor)) run_in_parallel(catch_up);
  }

  bool is_behind(const Cursor& cursor) noexcept {
    if (store_.options().background == Background::manual) return false;
    const std::lock_guard lock(mutex_);
    const std::size_t all = std::max(cursor.visited, members_.size());
    written_back_ = static_cast<double>(cursor.visited) / static_cast<double>(all);
    return store_.is_behind(written_back_);
  }

  template <class Work>
  static void run_in_parallel(const Work& work) noexcept {
    std::array<std::unique_ptr<ServiceThread>, 3> helpers;
    (void)guarded([&] {
      for (auto& helper : helpers)
        if (auto started = ServiceThread::start("varve-journal", work))
          helper = *std::move(started);
    });
    work();
  }

  // Returns the next member, which cannot detach while it is held.
  Member* hold_next(Cursor& cursor) noexcept {
    const std::lock_guard lock(mutex_);
    const auto next = members_.upper_bound(cursor.number);
    if (next == members_.end()) return nullptr;
    cursor = {next->first, cursor.visited + 1};
    next->second->held_ = true;
    return next->second;
  }

  JournalStore& store_;
  const std::function<void()> wake_;

  std::mutex mutex_;  // never held during I/O or a call of a member
  std::condition_variable unused_;
  std::map<std::uint64_t, Member*> members_;
  std::uint64_t attached_ = 0;
  Member* listed_ = nullptr;
  std::atomic<std::uint64_t> started_{0};  // rounds
  std::atomic<std::uint64_t> finished_{0};

  std::atomic<double> written_back_{0};  // the share of the members, by the running write-back
  std::optional<Cursor> renewing_;       // for the write-back

  std::atomic<bool> running_{false};  // the thread that sets it runs the round
  Deadline next_round_{};             // for that thread; set while the write-back is far behind
  EventCount ended_;
  Gathering gathering_;
};

}  // namespace varve::inline v0::detail
