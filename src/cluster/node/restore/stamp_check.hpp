// StampCheck: finds out that a node whose directory is a copy has not caused a loss of transactions.
#pragma once

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "stream/transaction/restores.hpp"

namespace varve::inline v0::cluster {

// Such a node fences the producers if it becomes the coordinator. That is needless once another
// coordinator runs, which has fenced them too or has the current state. For the strand.
class StampCheck {
 public:
  StampCheck(NodeCore& core, const Gossip& gossip) : core_(core), gossip_(gossip) {}

  void tick() {
    if (!stream::Restore::is_undecided(core_.broker) || !core_.ready || asking_) return;
    const Gossip::Hint* const coordinator = gossip_.leader(coordinator_group);
    if (coordinator == nullptr) return;
    asking_ = true;
    core_.send(core_.metadata->node(coordinator->node)->address, message::IsConfirmed{},
               core_.node_timeout(), [this](const Response<bool>& reply) {
                 asking_ = false;
                 if (reply.status.ok() && reply.value)
                   core_.executor.post_flush([this] { core_.broker.stamp.confirm(); });
               });
  }

 private:
  NodeCore& core_;
  const Gossip& gossip_;
  bool asking_ = false;
};

}  // namespace varve::inline v0::cluster
