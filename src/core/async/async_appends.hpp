// AsyncAppends: serves Log::append_async, Log::submit and sync_async. It runs a CompletionQueue on
// a background task.
#pragma once

#include <atomic>
#include <mutex>
#include <span>

#include "log/log_impl.hpp"
#include "varve/detail/async/completion_queue.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The task starts with the first request.
class AsyncAppends final : public AppendQueue {
 public:
  using Request = CompletionQueue::Request;
  using Requests = CompletionQueue::Requests;
  static constexpr Slot slot = Slot::async;

  explicit AsyncAppends(LogImpl& log);

  // Queues a call of append_async. See CompletionQueue::add.
  Result<void> add(const MeasuredBatch& batch, Requests& request);

  // Queues a call of submit. The caller runs start_task() before it appends, because that may fail.
  Result<void> start_task();
  void add_submission(OffsetRange offsets, Requests& request) noexcept;

  // Queues a call of sync_async, also after start_task(). See CompletionQueue::add_sync.
  Result<void> add_sync(Offset end, Requests& request);

  CompletionQueue& queue() noexcept { return queue_; }

  void write() noexcept override;
  bool handles_here() const noexcept override { return queue_.handles_here(); }
  Result<void> tick() override;
  bool runs_here() const noexcept override { return queue_.runs_here(); }
  void close(CloseStep step) override;

 private:
  Deadline take_turn() noexcept;
  void stop_task() noexcept;
  void write_request(Request& request, std::span<const Record> records) noexcept;
  Result<void> propose(Request& request, std::span<const Record> records);
  void finish_proposal(Request& request, Result<OffsetRange> range) noexcept;

  LogImpl& log_;
  LogCore& core_;
  const bool shares_syncs_;
  CompletionQueue queue_;
  std::atomic<bool> has_task_{false};
  std::mutex adding_;  // makes a handler that destroys the log wait for add()
};

}  // namespace varve::inline v0::detail
