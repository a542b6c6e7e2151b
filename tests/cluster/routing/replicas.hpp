// Raft nodes with an executor and a volume each, for parts of a broker that own a replicated log.
#pragma once

#include "stream/base/context.hpp"
#include "stream/rig.hpp"
#include "varve/raft/node.hpp"

namespace varve::stream {

struct TableHost {
  Context context;
  std::optional<raft::Node> node;

  TableHost() {
    context.volume = make_memory_volume();
    context.options.environment = std::make_shared<TestClock>();
    context.options.groups.initial_rebalance_delay = 0ms;
    context.executor.start(3).value();
    node.emplace(raft::Node::start({.election = 500ms, .heartbeat = 20ms}).value());
  }

  // `founders` is read whenever the log is opened.
  auto replicate(const std::vector<std::string>& founders) {
    return [this, &founders]() -> Result<std::shared_ptr<Replicator>> {
      return node->replicator("table", {.founders = founders});
    };
  }
};

}  // namespace varve::stream
