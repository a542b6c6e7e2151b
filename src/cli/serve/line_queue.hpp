// LineQueue: writes lines to a file descriptor from a thread of its own.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

namespace varve::cli::serve {

// A reader that stalls, or a disk that hangs, costs lines instead of stopping the callers. Any
// thread.
class LineQueue {
 public:
  // Makes the line that stands in for `count` dropped ones. It can be called after the queue is
  // destroyed, so it must own what it uses.
  using Notice = std::function<std::string(std::uint64_t count)>;

  // The descriptor stays open for as long as a write to it can be blocked.
  LineQueue(int descriptor, std::size_t bytes_max, Notice notice);
  LineQueue(const LineQueue&) = delete;
  LineQueue& operator=(const LineQueue&) = delete;
  ~LineQueue();  // does not wait for a blocked write; call flush() first

  // Drops the line if `bytes_max` are queued. While the descriptor keeps up, the line is written
  // before this returns, so that a kill does not lose it. All callers together wait at most 50 ms
  // of a second for that.
  void push(std::string line);
  // Returns whether the queue has become empty in time.
  bool flush(std::chrono::milliseconds timeout);
  // Also counts the lines whose write has failed.
  std::uint64_t dropped() const;

 private:
  struct State;

  std::shared_ptr<State> state_;  // shared with the thread
  std::thread writer_;
};

}  // namespace varve::cli::serve
