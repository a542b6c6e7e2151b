// RestoreGuard: keeps nodes of release 0.1 from serving a cluster that starts on restored data.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/node/base/node_core.hpp"
#include "cluster/node/replicas/steward.hpp"

namespace varve::inline v0::cluster {

// Such a node would issue producer ids again, and trust an archive that is newer than its log. It
// serves nothing until a controller has registered it. So a guarded node does not vote for it, and
// the controller raises ClusterRecord::level_min before it registers any node. For the strand.
class RestoreGuard {
 public:
  RestoreGuard(NodeCore& core, const Steward& steward) : core_(core), steward_(steward) {}

  // Begins to guard if the directory may have been restored. Call it before the metadata is opened.
  void open();
  bool is_guarding() const { return guarding_; }

  // Another node is ready. Then this one was only moved, or it is too late to guard.
  void note_running_cluster();
  // This node is ready. Warns if its directory is a copy and the cluster admits release 0.1.
  void note_ready();

  // For the controller: the protocol level that every node must have. Nullopt while it asks the
  // other nodes how the cluster has started; `retry` must then call this again.
  std::optional<std::uint32_t> required_level(stream::Task retry);

 private:
  void set_guarding(bool guarding);
  void survey(stream::Task retry);

  NodeCore& core_;
  const Steward& steward_;
  bool may_be_restored_ = false;
  bool guarding_ = false;
  bool undecided_ = false;  // whether the cluster as a whole starts on restored data
  bool asking_ = false;
  bool is_restored_ = false;  // only during `retry`, so that no later term uses the result
};

}  // namespace varve::inline v0::cluster
