// QuorumChange: delays the reply to a change of a topic's settings until no replica can acknowledge
// a write with less than the write quorum that it sets.
#pragma once

#include <cstdint>
#include <memory>
#include <set>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"

namespace varve::inline v0::cluster {

// Partitions elect leaders without the controller, so a node with old metadata can lead. For the
// strand only.
class QuorumChange : public std::enable_shared_from_this<QuorumChange> {
 public:
  // Before `request` is submitted.
  QuorumChange(NodeCore& core, const Gossip& gossip, command::AlterConfig request,
               Done<Status> done);

  // Once this node's metadata shows the change. Calls `done`, with Errc::request_timed_out if a
  // node that matters does not catch up.
  void confirm();

 private:
  std::uint32_t least_quorum() const;
  const NodeRecord* find_unconfirmed() const;
  void ask_next();

  NodeCore& core_;
  const Gossip& gossip_;
  const command::AlterConfig request_;
  const Done<Status> done_;
  const std::uint32_t before_;
  Clock::time_point deadline_{};
  std::set<NodeId> confirmed_;
};

}  // namespace varve::inline v0::cluster
