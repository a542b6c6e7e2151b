// Tiny plans: one rare operation on a small cluster with one feature, and a few short faults.
#pragma once

#include "cluster_sim/plan.hpp"

namespace varve::cluster_sim {

// Those whose feature is one of `switches`, or all if there is no switch.
std::vector<std::string_view> operation_names(const Switches& switches);

Plan draw_tiny_plan(std::uint64_t seed, std::string_view operation, const Switches& switches);

// False also for a plan that is not tiny.
bool has_reached_operation(const Plan& plan, const Outcome& outcome);

}  // namespace varve::cluster_sim
