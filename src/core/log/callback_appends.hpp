// CallbackAppends: serves Log::append_async and Log::submit. It runs a CompletionQueue on a
// background task, and tracks the calls that a replicator has not finished.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <span>

#include "varve/detail/append/completion_queue.hpp"
#include "varve/detail/append/pending_submits.hpp"

namespace varve::inline v0::detail {

// Thread-safe. The task starts with the first request.
class CallbackAppends {
 public:
  using Request = CompletionQueue::Request;
  using Requests = CompletionQueue::Requests;

  // The write path of the log.
  struct Writer {
    // Appends to a log that is not replicated, and leaves the sync to the queue.
    std::function<Result<OffsetRange>(std::span<const Record>, const AppendOptions&)> append;
    // Passes records to the replicator. If it succeeds, the handler is called exactly once.
    std::function<Result<void>(std::span<const Record>, const AppendOptions&, SubmitHandler)>
        propose;
  };

  // `owner` is locked around work that calls the
  // application, which may destroy the Log.
  CallbackAppends(LogCore& core, LogFlusher& flusher, Writer writer, std::weak_ptr<void> owner);

  // Queues a call of append_async. See CompletionQueue::add.
  Result<void> add(const MeasuredBatch& batch, Requests& request);

  // Queues a call of submit. The caller runs start_task() before it appends, because that may fail.
  Result<void> start_task();
  void add_submission(OffsetRange offsets, Requests& request) noexcept;

  // Queues a call of sync_async, also after start_task(). See CompletionQueue::add_sync.
  Result<void> add_sync(Offset end, Requests& request);

  // A call of submit on a replica. It bypasses the queue: the replicator's thread calls `done`.
  Result<void> submit_replicated(std::span<const FrameBody> frames, Offset expected_end,
                                 SubmitHandler done);

  // Appends the queued records, or passes them to the replicator.
  void write() noexcept;

  // Waits for the replicator to finish earlier calls, unless the records below `needed` are visible.
  Result<void> await_replicator(Offset needed, Visible visible, const Deadline& deadline);

  // Does the work of the task on the calling thread.
  void run() noexcept { queue_.run(); }

  // Refuses further calls of add(), stops the replicator and the task, and completes the requests.
  // Submissions that are added later need a run().
  void close();
  void stop_task() noexcept;

  const CompletionQueue& queue() const noexcept { return queue_; }

 private:
  Deadline take_turn() noexcept;
  void write_request(Request& request, std::span<const Record> records) noexcept;
  Result<void> propose(Request& request, std::span<const Record> records);
  void finish_proposal(Request& request, Result<OffsetRange> range) noexcept;
  void stop_replicator();

  LogCore& core_;
  const Writer writer_;
  const std::weak_ptr<void> owner_;
  const bool shares_syncs_;
  CompletionQueue queue_;
  PendingSubmits pending_submits_;
  std::atomic<bool> replicator_stopped_{false};

  std::atomic<bool> has_task_{false};
  std::mutex adding_;  // makes a handler that destroys the log wait for add()
};

}  // namespace varve::inline v0::detail
