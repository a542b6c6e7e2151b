// The controller's survey of whether a cluster at protocol level 1 starts on restored data.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

struct NodeStart {
  enum class State : std::uint8_t {
    silent,
    ready,
    guarding,       // its directory may have been restored
    unaware,        // it knows of no restore
    first_release,  // it cannot know of one
  };
  State state = State::silent;
  bool votes = false;  // in the metadata
};

// Asks every node, including this one. `voters` are addresses. For the strand.
void ask_node_starts(NodeCore& core, const std::vector<std::string>& voters,
                     Done<std::vector<NodeStart>> done);

enum class ClusterStart : std::uint8_t { unknown, running, restarted, restored };

// The controller's own directory may have no stamp, so one guarding node is enough. But release 0.1
// is excluded only if the other voters are a majority.
VARVE_EXPORT ClusterStart judge_start(const std::vector<NodeStart>& nodes);

}  // namespace varve::inline v0::cluster
