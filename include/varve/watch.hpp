// Watch: a wait for new records that occupies no thread. See Log::watch and Reader::watch.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "varve/result.hpp"

namespace varve::inline v0 {
namespace detail {

// Implemented by what can be watched. Destroying it has no effect on the handler.
class WatchSource {
 public:
  virtual ~WatchSource() = default;
  virtual bool cancel() noexcept = 0;
};

}  // namespace detail

// Called at most once, when there is something to read or nothing more can come. It runs on a
// thread that all watches share, never inside the call that starts the watch. So it should only
// pass the result to the application's thread. It may start, cancel and destroy watches, including
// its own. Exceptions that it throws are ignored.
using WatchHandler = std::function<void(const Result<void>&)>;

// A pending call of a WatchHandler. Destroying it or assigning to it cancels that call. It may
// outlive what it watches. In a forked child, cancelling and destroying it do nothing.
class [[nodiscard]] Watch {
 public:
  Watch() = default;  // watches nothing, like one that was moved from
  explicit Watch(std::unique_ptr<detail::WatchSource> source) noexcept
      : source_(std::move(source)) {}
  Watch(Watch&&) noexcept = default;
  Watch& operator=(Watch&& other) noexcept {
    Watch replaced(std::move(other));
    source_.swap(replaced.source_);
    return *this;
  }
  ~Watch() { cancel(); }

  // Returns true if this call kept the handler from running. If the handler is running on another
  // thread, waits for it: do not hold a lock that it takes. Any thread.
  bool cancel() noexcept { return source_ && source_->cancel(); }

 private:
  std::unique_ptr<detail::WatchSource> source_;
};

}  // namespace varve::inline v0
