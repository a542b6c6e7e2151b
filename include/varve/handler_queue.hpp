// HandlerQueue: runs handlers on an event loop's own thread. See docs/library/event-loops.md.
//
//   auto queue = varve::HandlerQueue::open().value();
//   log.append_async(record, {}, queue.wrap([](const auto& offsets) { ... })).value();
//   queue.run().value();  // whenever queue.descriptor() is readable
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

// One queue serves any number of logs. It has no limit on the results that wait for run(). Members
// may be called from any thread, but not after a move or in a forked child.
class VARVE_EXPORT HandlerQueue {
 public:
  // Errors: the system's, such as EMFILE.
  static Result<HandlerQueue> open();

  HandlerQueue(HandlerQueue&&) noexcept = default;
  HandlerQueue& operator=(HandlerQueue&& other) noexcept;
  // Closes the descriptor, and discards waiting and later results. A handler may destroy its queue.
  ~HandlerQueue();

  // Readable while results wait; for poll(), epoll and the like. Do not read, write or close it.
  int descriptor() const noexcept;

  // Returns a callback for Log::append_async, Log::submit or a watch. It copies its result into
  // this queue, and run() passes that to `handler`. The callback may be copied and used for many
  // calls, which share `handler`, and may outlive the queue.
  template <class Handler>
  auto wrap(Handler handler) const {
    return [state = state_,
            shared = std::make_shared<Handler>(std::move(handler))](const auto& result) {
      const auto bind = [&]() -> Call { return [shared, result] { (*shared)(result); }; };
      post(*state, std::cref(bind));  // all allocations happen there
    };
  }

  // Calls the handlers of the results that wait now, in the order of arrival, and returns their
  // number. It does not wait for more. A handler may block and call anything. If it throws, the
  // exception passes through and the other results stay queued.
  // Errors: ENOMEM, once, if a result was discarded for lack of memory.
  Result<std::size_t> run();

 private:
  struct State;
  using Call = std::function<void()>;

  explicit HandlerQueue(std::shared_ptr<State> state) noexcept : state_(std::move(state)) {}
  static void post(State& state, const std::function<Call()>& bind) noexcept;

  std::shared_ptr<State> state_;
};

}  // namespace varve::inline v0
