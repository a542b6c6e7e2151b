// HandlerQueue runs handlers on an event loop's own thread, and shared_handler adapts move-only
// ones. See docs/library/event-loops.md.
//
//   auto queue = varve::HandlerQueue::open().value();
//   log.append_async(record, {}, queue.wrap([](const auto& offsets) { ... })).value();
//   queue.run().value();  // whenever queue.descriptor() is readable
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

// Makes a move-only handler copyable, as every handler type of varve requires. The copies call the
// same object, without a lock, and the last one destroys it. May throw std::bad_alloc.
template <class Handler>
auto shared_handler(Handler handler) {
  return [owned = std::make_shared<Handler>(std::move(handler))]<class... Args>(
             Args&&... args) -> std::invoke_result_t<Handler&, Args...> {
    return std::invoke(*owned, std::forward<Args>(args)...);
  };
}

// One queue serves any number of logs. It has no limit on the results that wait for run(). Members
// may be called from any thread, but not after a move or in a forked child.
class VARVE_EXPORT HandlerQueue {
 public:
  // Errors: the system's, such as EMFILE.
  static Result<HandlerQueue> open();

  HandlerQueue(HandlerQueue&&) noexcept = default;
  HandlerQueue& operator=(HandlerQueue&& other) noexcept;
  // Closes the descriptor, discards waiting and later results, and destroys the handlers that wait
  // for that. A handler may destroy its queue.
  ~HandlerQueue();

  // Readable while run() has work; for poll(), epoll and the like. Do not read, write or close it.
  int descriptor() const noexcept;

  // Returns a callback for Log::append_async, Log::submit or a watch. It copies its result into
  // this queue, and run() passes that to `handler`. The callback may be copied and used for many
  // calls, which share `handler`, and may outlive the queue.
  //
  // `handler` may be move-only. It is destroyed on the loop's thread, also if it is never called:
  // at once if that thread drops the last copy of the callback, and otherwise in the next run().
  // The loop's thread is the one that called run() last, or before that open(). Once the queue is
  // destroyed, any thread that drops the last copy destroys the handler.
  template <class Handler>
  auto wrap(Handler handler) const {
    auto owned = std::make_shared<Handler>(std::move(handler));
    Handler* const target = owned.get();
    return [state = state_, shared = std::shared_ptr<Handler>(adopt(std::move(owned)), target)](
               const auto& result) {
      const auto bind = [&]() -> Call { return [shared, result] { (*shared)(result); }; };
      post(*state, std::cref(bind));  // all allocations happen there
    };
  }

  // Calls the handlers of the results that wait now, in the order of arrival, and returns their
  // number, which is 0 if it only had handlers to destroy. It does not wait for more. A handler may
  // block and call anything. If it throws, the exception passes through and the other results stay
  // queued.
  // Errors: ENOMEM, once, if a result was discarded for lack of memory.
  Result<std::size_t> run();

 private:
  struct State;
  using Call = std::function<void()>;

  explicit HandlerQueue(std::shared_ptr<State> state) noexcept : state_(std::move(state)) {}
  // Returns an owner of `handler` that any thread may release.
  std::shared_ptr<void> adopt(std::shared_ptr<void> handler) const;
  static void post(State& state, const std::function<Call()>& bind) noexcept;

  std::shared_ptr<State> state_;
};

}  // namespace varve::inline v0
