// DamageList: the replicas on this node that cannot take part with the files that they have.
#pragma once

#include <map>
#include <string>

#include "cluster/node/base/node_core.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::cluster {

struct ReplicaDamage {
  std::string reason{};
  bool diverged = false;      // it has committed records that its leader lacks
  bool must_be_kept = false;  // it has such records, or may have
};

// For the strand.
class DamageList {
 public:
  // `on_damage` is called when a group is added.
  DamageList(const NodeCore& core, std::function<void(const GroupId&)> on_damage)
      : core_(core), on_damage_(std::move(on_damage)) {}

  void observe(const GroupId& group, const Replication& state);
  // The replica has failed or cannot be opened. Returns whether that counts as damage.
  bool note(const GroupId& group, const Error& error);
  // The replica works again, or its files are gone.
  void clear(const GroupId& group);

  const ReplicaDamage* find(const GroupId& group) const;
  const std::map<GroupId, ReplicaDamage>& all() const { return damaged_; }

 private:
  const NodeCore& core_;
  const std::function<void(const GroupId&)> on_damage_;
  std::map<GroupId, ReplicaDamage> damaged_;
  std::map<GroupId, int> io_errors_;  // in a row
};

}  // namespace varve::inline v0::cluster
