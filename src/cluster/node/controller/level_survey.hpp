// LevelSurvey: finds the protocol level that all nodes support.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/node/base/node_core.hpp"
#include "cluster/planning/common_level.hpp"

namespace varve::inline v0::cluster {

class LevelSurvey {
 public:
  // `on_done` is called at the end of each survey.
  LevelSurvey(NodeCore& core, stream::Task on_done) : core_(core), on_done_(std::move(on_done)) {}

  // Asks all nodes, or the initial ones before the cluster is founded, unless that is under way.
  void start();
  bool is_running() const { return running_; }

  // Returns the result once. Nullopt if a node has been added since.
  std::optional<CommonLevel> take();
  // A node has started, possibly with another release.
  void invalidate();

 private:
  std::vector<std::string> addresses() const;

  NodeCore& core_;
  const stream::Task on_done_;
  bool running_ = false;
  std::vector<std::string> asked_;
  std::optional<CommonLevel> result_;
};

}  // namespace varve::inline v0::cluster
