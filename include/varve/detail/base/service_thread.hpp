// ServiceThread: a thread of varve's in somebody else's process.
#pragma once

#include <functional>
#include <memory>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::detail {

// Destroying it waits for the work to be done. Has every signal blocked that is not a fault of its
// own, so that the host's handlers run on the host's threads. Starts with the scheduling of the
// process, and then calls the application's ThreadHook.
class VARVE_EXPORT ServiceThread {
 public:
  // `name` is what debuggers show: at most 15 characters. `work` must not throw.
  static Result<std::unique_ptr<ServiceThread>> start(const char* name, std::function<void()> work);

  // For a thread that no handle owns. It ends when `work` returns, and nothing waits for that.
  static Result<void> start_detached(const char* name, std::function<void()> work);

  virtual ~ServiceThread() = default;
};

// Keeps the library or plugin that contains `address` loaded until the process ends. Code that can
// run after the last handle is gone needs this. Starting a thread does it for the core.
VARVE_EXPORT void stay_loaded(const void* address) noexcept;

}  // namespace varve::inline v0::detail
