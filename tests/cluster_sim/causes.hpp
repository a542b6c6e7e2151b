// Causes: checks that brokers repair, rebuild and fail only after a fault that explains it.
#pragma once

#include <map>
#include <string_view>

#include "varve/logger.hpp"

namespace varve::cluster_sim {

// Damage can stay unnoticed for long, so a cause lasts until the end of the run.
class Causes {
 public:
  // Call it before the action of a step.
  void see_action(std::string_view action, int node);
  // Reports an event without a cause with violate().
  void see_event(const LogEvent& event, int node);

 private:
  std::map<int, unsigned> on_node_;
  unsigned everywhere_ = 0;
};

}  // namespace varve::cluster_sim
