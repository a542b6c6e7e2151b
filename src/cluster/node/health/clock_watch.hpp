// ClockWatch: reads the clocks of the voters, and sets the BrokerClock by their majority.
#pragma once

#include <memory>

#include "cluster/node/base/node_core.hpp"
#include "cluster/planning/majority_time.hpp"

namespace varve::inline v0::cluster {

// It does nothing if the application supplies the clock.
class ClockWatch {
 public:
  explicit ClockWatch(NodeCore& core);

  void tick();
  // Calls `done` once the time is known, or a few polls have failed. The metadata must be current.
  // It replaces an earlier call.
  void await_time(stream::Task done);
  // Sets the fields about this node's own clock.
  void describe(NodeCondition& condition) const;

 private:
  NodeIds time_sources() const;
  void begin_poll();
  void evaluate();
  Millis skew() const;
  void log_skew();

  NodeCore& core_;
  std::shared_ptr<ClockPoll> poll_;
  std::size_t pending_ = 0;  // replies to it
  Clock::time_point polled_{};
  std::uint64_t polls_ = 0;
  AgreedTime time_;
  stream::Task waiter_;
  bool is_unknown_ = false;
  bool is_wrong_ = false;
};

}  // namespace varve::inline v0::cluster
