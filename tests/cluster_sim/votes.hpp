// Reads the Raft messages that nodes send, and checks that their terms and votes are durable.
#pragma once

#include "cluster_sim/machines.hpp"

namespace varve::cluster_sim {

// It also counts the rare kinds of messages.
void watch_votes(Machines& machines);

}  // namespace varve::cluster_sim
