// Causes: checks that brokers repair, rebuild and fail only after a fault that explains it.
#pragma once

#include <map>
#include <string_view>

#include "cluster_sim/timeline.hpp"
#include "varve/logger.hpp"

namespace varve::cluster_sim {

// A cause expires soon after its repair. Only damage that can stay unnoticed lasts.
class Causes {
 public:
  // Call it before the action of a step.
  void see_action(std::string_view action, int node);
  // The node runs, and its disk is not full.
  void see_free_space(int node);
  // All replicas are in sync, and every partition has been written and read.
  void see_repair();
  // Reports an event without a cause with violate().
  void see_event(const LogEvent& event, int node);

 private:
  // When each action on a node expires.
  std::map<std::pair<std::string_view, int>, Time> expiries_;
};

}  // namespace varve::cluster_sim
