// AsyncQueue: the calls of Log::append_async, from the copy of their records until their handlers
// have run. Its lock is never held during I/O, so adding to it does not wait for the disk.
#pragma once

#include <chrono>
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
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/runner.hpp"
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
    std::size_t first = 0;  // its records within those of its round
    std::size_t count = 0;
    std::uint64_t bytes = 0;                      // its share of the limit
    std::optional<Result<OffsetRange>> result{};  // see finish()

    AppendOptions options() const noexcept { return {ack, compression ? &*compression : nullptr}; }
  };
  using Requests = std::list<Request>;

  // Copies the records. Returns EAGAIN if the queue is not empty and would exceed `bytes_max`.
  // Otherwise it takes the one element of `request`.
  Result<void> add(const MeasuredBatch& batch, Requests& request, std::uint64_t bytes_max) {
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
    waiting_.splice(waiting_.end(), request);
    gathering_.arrive();
    return {};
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

  // Sets the result of a request that run() has started. Its handler runs in this or the next run().
  void finish(Request& request, Result<OffsetRange> result) noexcept {
    const std::lock_guard lock(mutex_);
    request.result = std::move(result);
  }

  // Calls start(requests, records) with all waiting requests, and then, in order, the handlers of
  // those that are finished. `start` must not throw, and must see to it that each request is
  // finished, now or later. It returns whether it waited for a sync. Does nothing in a handler.
  template <class Start>
  void run(const Start& start) noexcept {
    if (runner_.runs_here()) return;
    const std::lock_guard one_at_a_time(running_);
    const Runner::Scope running(runner_);
    start_waiting(start);
    for (Requests finished = take_finished(); !finished.empty(); finished.pop_front()) {
      const Request& one = finished.front();
      if (one.done) (void)guarded([&] { one.done(*one.result); });
    }
  }

  bool runs_here() const noexcept { return runner_.runs_here(); }

 private:
  [[gnu::cold]] Error full(std::uint64_t bytes_max) const {
    return {std::make_error_code(std::errc::resource_unavailable_try_again),
            std::to_string(bytes_) + " bytes of appends are in flight, and the limit is " +
                std::to_string(bytes_max) +
                "; try again after a handler has run, or raise Options::async_bytes_max"};
  }

  template <class Start>
  void start_waiting(const Start& start) noexcept {
    // The application usually appends again when its handlers have run. Those appends should share
    // one sync.
    if (synced_) gathering_.wait();
    Requests round;
    Batch records;
    {
      const std::lock_guard lock(mutex_);
      if (waiting_.empty()) return;
      round.swap(waiting_);
      std::swap(records, records_);
      gathering_.begin();
    }
    const auto begin = std::chrono::steady_clock::now();
    synced_ = start(round, records.records());
    gathering_.end(std::chrono::steady_clock::now() - begin);
    started_.splice(started_.end(), round);
  }

  // Frees their share first, so that a handler can append again.
  Requests take_finished() noexcept {
    Requests finished;
    const std::lock_guard lock(mutex_);
    while (!started_.empty() && started_.front().result) {
      bytes_ -= started_.front().bytes;
      finished.splice(finished.end(), started_, started_.begin());
    }
    return finished;
  }

  std::mutex running_;  // taken before mutex_
  Runner runner_;
  Requests started_;
  Gathering gathering_;
  bool synced_ = false;  // the last round did

  mutable std::mutex mutex_;  // also protects Request::result
  Requests waiting_;
  Batch records_;  // of waiting_
  std::uint64_t bytes_ = 0;
  bool closed_ = false;
};

}  // namespace varve::inline v0::detail
