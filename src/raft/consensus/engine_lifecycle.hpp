// How CatchUp and Scrubber stop and restart the engine around their changes to the log.
#pragma once

#include <functional>

#include "raft/protocol/messages.hpp"

namespace varve::inline v0::raft {

class EngineLifecycle {
 public:
  virtual void stop_engine() = 0;
  // Reads the log after the state's commit position, ends any catch-up, and starts the engine
  // unless there is more damage. `then` gets the catch-up's last source.
  virtual void restart_engine(std::function<void(const Member& source)> then) = 0;

 protected:
  ~EngineLifecycle() = default;
};

}  // namespace varve::inline v0::raft
