// AsyncAppends: serves Log::append_async, Log::submit and sync_async. It runs a CompletionQueue on
// a background task.
#pragma once

#include <atomic>
#include <span>

#include "log/log_impl.hpp"
#include "varve/detail/async/completion_queue.hpp"

namespace varve::inline v0::detail {

// Thread-safe.
class AsyncAppends final : public AppendQueue {
 public:
  using Request = CompletionQueue::Request;
  using Requests = CompletionQueue::Requests;
  static constexpr Slot slot = Slot::async;

  explicit AsyncAppends(LogImpl& log);

  // Gives the task its thread. Without that, an accepted request would never complete.
  Result<void> start();

  CompletionQueue& queue() noexcept { return queue_; }

  void write() noexcept override;
  bool handles_here() const noexcept override { return queue_.handles_here(); }
  Result<void> tick() override;
  bool runs_here() const noexcept override { return queue_.runs_here(); }
  void close(CloseStep step) override;

 private:
  Deadline take_turn() noexcept;
  void write_request(Request& request, std::span<const Record> records) noexcept;
  void propose(Request& request, std::span<const Record> records) noexcept;
  void finish_proposal(Request& request, Result<OffsetRange> range) noexcept;

  LogImpl& log_;
  LogCore& core_;
  const bool shares_syncs_;
  std::atomic<bool> is_started_{false};
  CompletionQueue queue_;
};

}  // namespace varve::inline v0::detail
