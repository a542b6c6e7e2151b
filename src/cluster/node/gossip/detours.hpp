// Detours: finds a third node through which to reach one whose direct link is broken.
#pragma once

#include <map>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"

namespace varve::inline v0::cluster {

// It sets the routes of NodeCore::relay. For the strand.
class Detours {
 public:
  Detours(NodeCore& core, const Gossip& gossip) : core_(core), gossip_(gossip) {}

  void tick();

 private:
  struct Link {
    bool trying_direct = false;
    bool trying_detour = false;
    std::size_t attempts = 0;
  };

  void try_direct(const NodeRecord& node, Link& link);
  void try_detour(const NodeRecord& node, Link& link);

  NodeCore& core_;
  const Gossip& gossip_;
  std::map<NodeId, Link> links_;
};

}  // namespace varve::inline v0::cluster
