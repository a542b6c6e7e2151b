// Rebuilds: decides when a replica's files may be deleted, so that it is copied from the others.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/repair/damage_list.hpp"
#include "cluster/node/replicas/steward.hpp"

namespace varve::inline v0::cluster {

// The files stay until a leader that a majority has just confirmed is known to do without them.
// Until then they may be needed for a forced recovery. For the strand.
class Rebuilds {
 public:
  // `discard` deletes a replica's files, or keeps them if DamageList says that it has diverged.
  Rebuilds(NodeCore& core, const Gossip& gossip, const Steward& steward, DamageList& damage,
           std::function<void(const GroupId&)> discard)
      : core_(core),
        gossip_(gossip),
        steward_(steward),
        damage_(damage),
        discard_(std::move(discard)) {}

  // Rebuilds damaged replicas, except that of the metadata: Admission does that.
  void tick();

  // The node at `from` says that the local replica has entries but is no member. That may be long
  // out of date. Returns false if it is ignored.
  bool consider(const std::string& from, const message::Discard& request);

 private:
  struct Pace {
    Clock::time_point next{};
    Millis pause{0};
  };

  const Replication* find_discardable(const message::Discard& request) const;
  void ask(const std::string& leader, const message::AskRoster& request,
           std::function<void(const Roster&)> use);
  void rebuild(const GroupId& group);

  NodeCore& core_;
  const Gossip& gossip_;
  const Steward& steward_;
  DamageList& damage_;
  const std::function<void(const GroupId&)> discard_;
  std::set<GroupId> asking_;
  std::map<GroupId, Pace> paces_;
};

}  // namespace varve::inline v0::cluster
