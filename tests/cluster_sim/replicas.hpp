// Checks each replica by itself, so that healthy ones cannot hide a wrong one.
#pragma once

#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

// For Node::watcher. It checks a replica as soon as its log is open, which is before it has caught
// up, and then every few seconds. Wake it with the node's address when a log is being opened.
void watch_replicas(World& world, Node& node, stream::Broker& broker, const bool& is_open);

}  // namespace varve::cluster_sim
