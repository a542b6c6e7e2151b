// SettingsExchange: stores this node's deletion settings in the metadata, and applies those of
// other nodes where they keep more.
#pragma once

#include <functional>
#include <map>
#include <utility>

#include "cluster/node/base/node_core.hpp"
#include "cluster/planning/deletion_settings.hpp"

namespace varve::inline v0::cluster {

// A node counts from when it first stores its settings until it is decommissioned or removed, also
// while it is down. For the strand.
class SettingsExchange {
 public:
  using Submit = std::function<void(Command, Done<Response<Outcome>>)>;

  SettingsExchange(NodeCore& core, Submit submit) : core_(core), submit_(std::move(submit)) {}

  // After NodeCore::metadata has got `changes`. Returns whether Context::deletion has changed.
  bool apply(const Changes& changes);
  // For a copy of the metadata that begins again.
  void clear() { stored_.clear(); }
  // Stores this node's settings unless the metadata has them.
  void tick();

 private:
  NodeCore& core_;
  const Submit submit_;
  const DeletionSettings own_ = deletion_settings(core_.broker.options);
  std::map<NodeId, DeletionSettings> stored_;
  bool is_storing_ = false;
  stream::FindingSlot findings_{core_.broker.findings};
};

}  // namespace varve::inline v0::cluster
