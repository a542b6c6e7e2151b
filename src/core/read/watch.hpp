// Starts watches, and the one thread that serves them.
#pragma once

#include <memory>

#include "varve/detail/state/watch_hub.hpp"
#include "varve/result.hpp"
#include "varve/watch.hpp"

namespace varve::inline v0::detail {

// Errors: Errc::invalid_argument (the handler is empty), or the system's if the thread cannot start.
Result<Watch> start_watch(const std::shared_ptr<LogCore>& core, WatchRequest request);

}  // namespace varve::inline v0::detail
