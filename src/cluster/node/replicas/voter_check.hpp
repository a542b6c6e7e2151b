// VoterCheck: finds out whether a replica that takes itself for the only voter is an old copy.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/gossip/gossip.hpp"

namespace varve::inline v0::cluster {

// An only voter elects itself without a message. While the members change, the metadata does not say
// whether the group has gained other voters, so every other host is asked first. For the strand.
class VoterCheck {
 public:
  enum class Verdict : std::uint8_t { waiting, current, old };

  // `wake` runs when advance() should be called again.
  VoterCheck(NodeCore& core, const Gossip& gossip, std::function<void(const GroupId&)> wake)
      : core_(core), gossip_(gossip), wake_(std::move(wake)) {}

  // Whether the assignment leaves it open that this node's replica is the only voter.
  bool applies_to(const Assignment& wanted) const;

  // For a closed replica whose log ends at `last`.
  void begin(const GroupId& group, raft::LastEntry last);
  // Call it when the replica's files are replaced or deleted.
  void cancel(const GroupId& group) { checks_.erase(group); }

  // Asks the hosts that have not answered. A replica without a check is current.
  Verdict advance(const GroupId& group, const Assignment& wanted);

  // The answer to a probe of a replica that is waiting. Two of them can wait for each other.
  std::optional<ProbeResult> describe(const GroupId& group) const;

 private:
  struct Check {
    raft::LastEntry last{};
    Clock::time_point began{};
    std::set<NodeId> asking{};
    std::set<NodeId> agreed{};
    bool is_old = false;
    bool warned = false;
  };

  void ask(const GroupId& group, std::uint32_t generation, NodeId host);
  void note_reply(const GroupId& group, Check& check, NodeId host, const ProbeResult& reply);

  NodeCore& core_;
  const Gossip& gossip_;
  const std::function<void(const GroupId&)> wake_;
  std::map<GroupId, Check> checks_;
};

}  // namespace varve::inline v0::cluster
