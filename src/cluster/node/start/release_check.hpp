// Finds running nodes that this one could harm, because it uses all of the floor's protocol level.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

struct ReleaseCheck {
  bool is_at_floor = false;  // a node reports that the cluster's level is at least the floor
  // Otherwise, if a node runs an earlier release: the reason to wait, with the remedy.
  std::string obstacle{};
  std::set<std::string> current{};  // the addresses that run this release or a later one
};

// Changes nothing at any node. For the strand.
void check_releases(NodeCore& core, const std::vector<std::string>& addresses,
                    Done<ReleaseCheck> done);

}  // namespace varve::inline v0::cluster
