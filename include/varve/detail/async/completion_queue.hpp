// CompletionQueue: the calls of Log::append_async and Log::submit whose handlers have not run yet.
//
// A request is written, synced and handled, in rounds that share one sync. A submission is written
// before it is added. Any call of the Log may write the other requests, so that it acts after them
// without waiting for a background thread, a sync or a handler.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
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
#include "varve/detail/append/log_flusher.hpp"
#include "varve/detail/base/deadline.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/runner.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// Thread-safe. Adding a request never waits for the disk.
class CompletionQueue {
 public:
  struct Request {
    Ack ack = Ack::disk;
    std::chrono::steady_clock::time_point called{};
    SubmitHandler done{};
    std::optional<Compression> compression{};
    std::optional<Offset> expected_end{};
    std::optional<Epoch> expected_epoch{};
    std::size_t first = 0;  // its records within those of its round
    std::size_t count = 0;
    std::uint64_t number = 0;                     // in the order of add(), from 1
    std::uint64_t bytes = 0;                      // its share of the limit
    std::optional<Result<OffsetRange>> result{};  // see finish()

    bool is_submission() const noexcept { return count == 0; }
    AppendOptions options() const noexcept {
      return {ack, compression ? &*compression : nullptr, expected_end, expected_epoch};
    }
  };
  // A list, so that the caller allocates before it appends.
  using Requests = std::list<Request>;

  // Appends the records of a request, and calls finish() now or later. It must not throw.
  using Write = std::function<void(Request&, std::span<const Record>)>;

  // It counts its requests without a result in `unfinished`.
  CompletionQueue(LogCore& core, LogFlusher& flusher, std::atomic<std::size_t>& unfinished,
                  Write write)
      : core_(core), flusher_(flusher), write_(std::move(write)), unfinished_(unfinished) {}

  // Copies the records and takes the one element of `request`. Wakes Work::complete, which must
  // call run() or step(). Returns EAGAIN if the queue holds records and would exceed Options::async_bytes_max.
  Result<void> add(const MeasuredBatch& batch, Requests& request) {
    Request& one = request.front();
    one.count = batch.records.size();
    one.bytes = sizeof(Request) + batch.bytes;
    for (const Record& record : batch.records)
      one.bytes += sizeof record + record.headers.size_bytes();

    const std::lock_guard lock(mutex_);
    if (is_closed()) return Errc::closed;
    if (!has_room_for(one)) return full(one);
    one.first = records_.size();
    for (const Record& record : batch.records) records_.add(record);
    bytes_ += one.bytes;
    one.number = ++last_number_;
    ++unfinished_;
    gathering_.arrive();
    push(request);
    return {};
  }

  // Like add(), for a request whose records are in the log at `offsets`. No limit applies, and a
  // closed queue accepts it too.
  void add_submission(OffsetRange offsets, Requests& request) noexcept {
    request.front().result = offsets;
    const std::lock_guard lock(mutex_);
    push(request);
  }

  // Like add(), for a request that only waits until the log is durable up to `end`.
  Result<void> add_sync(Offset end, Requests& request) {
    Request& one = request.front();
    one.bytes = sizeof(Request);
    one.result = OffsetRange{end, end};
    const std::lock_guard lock(mutex_);
    if (!has_room_for(one)) return full(one);
    sync_bytes_ += one.bytes;
    push(request);
    return {};
  }

  // Makes add() fail with Errc::closed.
  void close() noexcept {
    const std::lock_guard lock(mutex_);
    closed_.store(true);
  }
  bool is_closed() const noexcept { return closed_.load(); }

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

  // Writes the waiting requests. On return, this or another thread has written all earlier ones.
  void write() noexcept {
    if (writes_here()) return;
    const std::lock_guard one_at_a_time(writing_);
    const Runner::Scope writing(writer_);
    Requests requests;
    Batch batch;
    {
      const std::lock_guard lock(mutex_);
      requests.swap(waiting_);
      std::swap(batch, records_);
    }
    const std::span<const Record> records = batch.records();
    for (Request& one : requests)
      if (!one.is_submission()) write_(one, records.subspan(one.first, one.count));
    const std::lock_guard lock(mutex_);
    written_.splice(written_.end(), requests);
  }

  // Writes and syncs the requests, and calls the handlers of the finished ones in order. In a
  // handler this does nothing, unless that handler closes the log.
  void run() noexcept {
    if (runs_here()) {
      if (handles_here() && is_closed()) run_round();
      return;
    }
    const std::lock_guard one_at_a_time(running_);
    const Runner::Scope running(runner_);
    run_round();
  }

  // Like run(), but returns between writing and syncing, so that other logs can write before a
  // shared sync. Returns whether it must be called again. Not for a handler.
  bool step() noexcept {
    const std::lock_guard one_at_a_time(running_);
    const Runner::Scope running(runner_);
    if (!round_.empty()) {
      sync_round();
      call_handlers();
      if (!has_new()) return false;
    }
    write_round();
    return !round_.empty();
  }

  bool writes_here() const noexcept { return writer_.runs_here(); }
  bool runs_here() const noexcept { return runner_.runs_here() || writes_here(); }
  bool handles_here() const noexcept { return runner_.runs_here() && handling_ && !writes_here(); }

 private:
  using Clock = std::chrono::steady_clock;

  struct Waiter {
    std::uint64_t last_number = 0;
    std::size_t missing = 0;
  };

  // Under mutex_, so a handler that destroys the log waits for this. A run is already scheduled if
  // another request is waiting.
  void push(Requests& request) noexcept {
    waiting_.splice(waiting_.end(), request);
    ++new_count_;
    if (waiting_.size() == 1) core_.tasks.wake(Work::complete);
  }

  // Syncs count separately, so that a caller can always ask for the sync of a full queue.
  std::uint64_t& bytes_like(const Request& one) noexcept {
    return one.is_submission() ? sync_bytes_ : bytes_;
  }

  bool has_room_for(const Request& one) noexcept {
    const std::uint64_t used = bytes_like(one);
    return used == 0 || used + one.bytes <= core_.options.async_bytes_max;
  }

  bool has_new() const noexcept {
    const std::lock_guard lock(mutex_);
    return new_count_ != 0;
  }

  [[gnu::cold]] Error full(const Request& one) {
    core_.room.set_queue_full(true);
    return {std::make_error_code(std::errc::resource_unavailable_try_again),
            std::to_string(bytes_like(one)) + " bytes of " +
                (one.is_submission() ? "syncs" : "appends") + " are in flight, and the limit is " +
                std::to_string(core_.options.async_bytes_max) +
                "; try again after a handler has run, or raise Options::async_bytes_max"};
  }

  void run_round() noexcept {
    write_round();
    if (!round_.empty()) sync_round();
    call_handlers();
  }

  // Fixes the members of the round. Between two steps a shared sync often covers them, while newer
  // requests would need another.
  void write_round() noexcept {
    // The application usually appends again when its handlers have run. Those appends should share
    // one sync.
    if (gathers_ && !is_closed()) gathering_.wait();
    if (!has_new()) return;
    gathering_.begin();
    const auto begin = Clock::now();
    write();
    write_time_ = Clock::now() - begin;
    {
      const std::lock_guard lock(mutex_);
      new_count_ -= written_.size();
      round_.splice(round_.end(), written_);
    }
    complete_before_sync();
  }

  // Submissions with Ack::os at the front of a round do not wait for the sync of later requests.
  void complete_before_sync() noexcept {
    auto later = round_.begin();
    while (later != round_.end() && later->is_submission() && later->ack == Ack::os) ++later;
    if (later == round_.begin() || later == round_.end()) return;
    synced_.splice(synced_.end(), round_, round_.begin(), later);
    call_handlers();
  }

  void sync_round() noexcept {
    const auto begin = Clock::now() - write_time_;
    gathers_ = false;
    if (!core_.replicated) make_durable();  // a replicator reports results that are durable
    gathering_.end(Clock::now() - begin);
    synced_.splice(synced_.end(), round_);
  }

  // The first request that needs a sync starts one for all.
  void make_durable() noexcept {
    bool waited = false;
    std::uint64_t durable_end = 0;
    Clock::time_point durable_at;
    const auto sync_to = [&](std::uint64_t end) -> Result<void> {
      if (end <= durable_end) return {};
      const auto reached = flusher_.wait_durable(end, std::nullopt, /*appended=*/true);
      if (!reached.has_value()) {
        core_.tell_failure();
        return reached.error();
      }
      durable_end = core_.marks.durable.load();
      durable_at = Clock::now();
      return {};
    };
    for (Request& one : round_) {
      if (one.ack == Ack::os || !*one.result) continue;
      waited = true;
      if (!one.is_submission()) gathers_ = true;
      // The result if the sync throws. Log::submit promises its handlers Errc::failed.
      Result<void> durable = one.is_submission() ? Error(Errc::failed)
                                                 : Error(std::make_error_code(std::errc::io_error));
      (void)guarded([&] { durable = sync_to((*one.result)->end.value); });
      if (!durable)
        finish(one, std::move(durable).error());
      else if (!(*one.result)->empty())  // sync_async is no append
        core_.counters.durable_append_time.add(durable_at - one.called);
    }
    if (waited) flusher_.tell_shared();
  }

  void call_handlers() noexcept {
    {
      // Frees their share first, so that a handler can append again.
      const std::lock_guard lock(mutex_);
      while (!synced_.empty() && synced_.front().result) {
        bytes_like(synced_.front()) -= synced_.front().bytes;
        if (synced_.front().bytes != 0) core_.room.set_queue_full(false);
        due_.splice(due_.end(), synced_, synced_.begin());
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

  LogCore& core_;
  LogFlusher& flusher_;
  const Write write_;

  // A request moves through waiting_, written_, round_, synced_ and due_.
  mutable std::mutex mutex_;  // never held during I/O; also protects Request::result
  Requests waiting_;
  Batch records_;  // of waiting_
  Requests written_;
  std::size_t new_count_ = 0;  // requests that have not reached round_
  std::uint64_t bytes_ = 0;
  std::uint64_t sync_bytes_ = 0;
  std::uint64_t last_number_ = 0;
  std::atomic<std::size_t>& unfinished_;
  std::atomic<bool> closed_{false};
  std::list<Waiter> waiters_;
  std::condition_variable finished_;

  std::mutex writing_;  // taken before mutex_
  Runner writer_;

  std::mutex running_;  // taken before writing_
  Runner runner_;
  Requests round_;
  Requests synced_;  // on a replica, these may still wait for their results
  Requests due_;
  Gathering gathering_;
  std::chrono::nanoseconds write_time_{};  // of the last round
  bool gathers_ = false;                   // the last round synced for append_async
  bool handling_ = false;
};

}  // namespace varve::inline v0::detail
