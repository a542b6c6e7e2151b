// AsyncQueue: the calls of Log::append_async, from the copy of their records until their handlers
// have run. Its lock is never held during I/O, so adding to it does not wait for the disk.
//
// A request is written, synced and handled. Any call of the Log may do the first step, so that it
// acts after the request without waiting for a background thread, a sync or a handler.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "varve/batch.hpp"
#include "varve/batch_view.hpp"
#include "varve/detail/append/batch_encoder.hpp"
#include "varve/detail/append/gathering.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/runner.hpp"
#include "varve/detail/state/room.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class AsyncQueue {
 public:
  struct Request {
    Ack ack = Ack::disk;
    std::optional<Compression> compression{};
    SubmitHandler done{};
    std::chrono::steady_clock::time_point called{};
    std::optional<Offset> expected_end{};
    std::optional<Epoch> expected_epoch{};
    std::size_t first = 0;  // its records within those of its round
    std::size_t count = 0;
    std::uint64_t number = 0;                     // in the order of the calls, from 1
    std::uint64_t bytes = 0;                      // its share of the limit
    std::optional<Result<OffsetRange>> result{};  // see finish()

    AppendOptions options() const noexcept {
      return {ack, compression ? &*compression : nullptr, expected_end, expected_epoch};
    }
  };
  using Requests = std::list<Request>;

  // Marks `room` as full from each EAGAIN until a request ends. Must be called before add().
  void report_to(Room& room) noexcept { room_ = &room; }

  // Copies the records. Returns EAGAIN if the queue is not empty and would exceed `bytes_max`.
  // Otherwise it takes the one element of `request`, and returns whether no other is waiting to be
  // written. Only then does the caller have to schedule a run.
  Result<bool> add(const MeasuredBatch& batch, Requests& request, std::uint64_t bytes_max) {
    Request& one = request.front();
    one.count = batch.records.size();
    one.bytes = sizeof(Request) + batch.bytes;
    for (const Record& record : batch.records)
      one.bytes += sizeof record + record.headers.size_bytes();

    const std::lock_guard lock(mutex_);
    if (closed_) return Errc::closed;
    if (bytes_ != 0 && bytes_ + one.bytes > bytes_max) return full(bytes_max);
    one.first = records_.size();
    for (const Record& record : batch.records) records_.add(record);
    bytes_ += one.bytes;
    one.number = ++last_number_;
    ++unfinished_;
    waiting_.splice(waiting_.end(), request);
    gathering_.arrive();
    return waiting_.size() == 1;
  }

  // Makes add() fail with Errc::closed.
  void close() noexcept {
    const std::lock_guard lock(mutex_);
    closed_ = true;
  }
  bool is_closed() const noexcept {
    const std::lock_guard lock(mutex_);
    return closed_;
  }

  // Whether a request has no result yet. Costs one load.
  bool has_unfinished() const noexcept { return unfinished_.load(std::memory_order_acquire) != 0; }

  // Sets the result of a written request. Its handler runs in this or the next run().
  void finish(Request& request, Result<OffsetRange> result) noexcept {
    const std::lock_guard lock(mutex_);
    const bool is_first = !request.result;  // a failed sync replaces it
    request.result = std::move(result);
    if (!is_first) return;
    --unfinished_;
    for (Waiter& waiter : waiters_)
      if (request.number <= waiter.last_number && --waiter.missing == 0) finished_.notify_all();
  }

  // Waits until the requests that were added so far have their results, and returns whether they do.
  bool await_results(const Deadline& deadline) {
    if (!has_unfinished()) return true;
    std::unique_lock lock(mutex_);
    const auto waiter = waiters_.insert(waiters_.end(), Waiter{last_number_, unfinished_.load()});
    const auto has_all = [&] { return waiter->missing == 0; };
    if (deadline)
      finished_.wait_until(lock, *deadline, has_all);
    else
      finished_.wait(lock, has_all);
    const bool in_time = has_all();
    waiters_.erase(waiter);
    return in_time;
  }

  // Calls write_one(request, records) for each waiting request. On return, this or another thread
  // has done so for all earlier ones. `write_one` must not throw, and must see to it that the
  // request is finished, now or later.
  template <class Write>
  void write(const Write& write_one) noexcept {
    if (writes_here()) return;
    const std::lock_guard one_at_a_time(writing_);
    const Runner::Scope writing(writer_);
    Requests round;
    Batch batch;
    {
      const std::lock_guard lock(mutex_);
      round.swap(waiting_);
      std::swap(batch, records_);
    }
    const std::span<const Record> records = batch.records();
    for (Request& one : round) write_one(one, records.subspan(one.first, one.count));
    const std::lock_guard lock(mutex_);
    written_.splice(written_.end(), round);
  }

  // Calls write_waiting(), which uses write(), then sync(written requests), and then, in order, the
  // handlers of those that are finished. Neither may throw; `sync` returns whether it waited for the
  // disk. In a handler this does nothing, unless that handler closes the log.
  template <class WriteWaiting, class Sync>
  void run(const WriteWaiting& write_waiting, const Sync& sync) noexcept {
    const auto round = [&] {
      if (write_round(write_waiting)) sync_round(sync);
      call_handlers();
    };
    if (runs_here()) {
      if (handles_here() && is_closed()) round();
      return;
    }
    const std::lock_guard one_at_a_time(running_);
    const Runner::Scope running(runner_);
    round();
  }

  // Like run(), but returns between writing and syncing, so that other logs can write before a
  // shared sync. Returns whether it must be called again. Not for a handler or a replica.
  template <class WriteWaiting, class Sync>
  bool step(const WriteWaiting& write_waiting, const Sync& sync) noexcept {
    const std::lock_guard one_at_a_time(running_);
    const Runner::Scope running(runner_);
    if (std::exchange(sync_is_next_, false)) {
      sync_round(sync);
      call_handlers();
      const std::lock_guard lock(mutex_);
      if (last_started_ == last_number_) return false;
    }
    sync_is_next_ = write_round(write_waiting);
    return sync_is_next_;
  }

  bool writes_here() const noexcept { return writer_.runs_here(); }
  bool runs_here() const noexcept { return runner_.runs_here() || writes_here(); }
  bool handles_here() const noexcept { return runner_.runs_here() && handling_ && !writes_here(); }

 private:
  struct Waiter {
    std::uint64_t last_number = 0;
    std::size_t missing = 0;
  };

  [[gnu::cold]] Error full(std::uint64_t bytes_max) {
    room_->set_queue_full(true);
    return {std::make_error_code(std::errc::resource_unavailable_try_again),
            std::to_string(bytes_) + " bytes of appends are in flight, and the limit is " +
                std::to_string(bytes_max) +
                "; try again after a handler has run, or raise Options::async_bytes_max"};
  }

  // Returns false if there is no new request.
  template <class WriteWaiting>
  bool write_round(const WriteWaiting& write_waiting) noexcept {
    // The application usually appends again when its handlers have run. Those appends should share
    // one sync.
    if (synced_) gathering_.wait();
    std::unique_lock lock(mutex_);
    if (last_started_ == last_number_) return false;
    gathering_.begin();
    lock.unlock();
    const auto begin = std::chrono::steady_clock::now();
    write_waiting();
    write_time_ = std::chrono::steady_clock::now() - begin;
    return true;
  }

  template <class Sync>
  void sync_round(const Sync& sync) noexcept {
    const auto begin = std::chrono::steady_clock::now() - write_time_;
    Requests round;
    {
      const std::lock_guard lock(mutex_);
      round.swap(written_);
    }
    last_started_ += round.size();
    synced_ = sync(round);
    gathering_.end(std::chrono::steady_clock::now() - begin);
    started_.splice(started_.end(), round);
  }

  void call_handlers() noexcept {
    {
      // Frees their share first, so that a handler can append again.
      const std::lock_guard lock(mutex_);
      while (!started_.empty() && started_.front().result) {
        bytes_ -= started_.front().bytes;
        room_->set_queue_full(false);
        due_.splice(due_.end(), started_, started_.begin());
      }
    }
    const bool was_handling = std::exchange(handling_, true);
    while (!due_.empty()) {
      Requests next;  // calling or destroying a handler may close the log, which calls the others
      next.splice(next.end(), due_, due_.begin());
      const Request& one = next.front();
      if (one.done) (void)guarded([&] { one.done(*one.result); });
    }
    handling_ = was_handling;
  }

  std::mutex running_;  // taken before writing_
  Runner runner_;
  Requests started_;
  Requests due_;
  std::uint64_t last_started_ = 0;
  Gathering gathering_;
  std::chrono::nanoseconds write_time_{};  // of the last round
  bool sync_is_next_ = false;              // see step()
  bool synced_ = false;                    // the last round did
  bool handling_ = false;

  std::mutex writing_;  // taken before mutex_
  Runner writer_;

  mutable std::mutex mutex_;  // also protects Request::result
  std::condition_variable finished_;
  std::list<Waiter> waiters_;
  std::atomic<std::size_t> unfinished_{0};
  std::uint64_t last_number_ = 0;
  Requests written_;
  Requests waiting_;
  Batch records_;  // of waiting_
  std::uint64_t bytes_ = 0;
  Room* room_ = nullptr;
  bool closed_ = false;
};

}  // namespace varve::inline v0::detail
