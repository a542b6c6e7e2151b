// The situations that a soak should reach. Each is the name of a counter.
#pragma once

#include <string>
#include <vector>

#include "cluster_sim/timeline.hpp"

namespace varve::cluster_sim {

std::vector<std::string> situations_not_in(const Outcome& total);

}  // namespace varve::cluster_sim
