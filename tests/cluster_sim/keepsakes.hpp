// State that is written once, at the start of a run, and must outlast all that follows.
#pragma once

#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

void store_keepsakes(World& world);
// For a healthy cluster.
void check_keepsakes(World& world);

}  // namespace varve::cluster_sim
