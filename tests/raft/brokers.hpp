// Nodes in one process that are driven as a broker drives them: through NodeControl and callbacks.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "outcome.hpp"
#include "raft/node/node_control.hpp"
#include "support/encoded.hpp"
#include "trio.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

struct Host {
  explicit Host(const raft::NodeOptions& options = patient())
      : node(raft::Node::start(options).value()), control(*node), address(node->address()) {}

  void open(std::shared_ptr<Replicator> with) {
    Options options = with_app_codec();
    options.background = background;
    options.replicator = replicator = std::move(with);
    log = open_log(storage, options);
  }
  void stop() {
    log.reset();
    replicator.reset();
    control.reset();
    node.reset();
  }
  bool leads() const { return log && log->replication().role == Replication::Role::leader; }

  Result<Offset> barrier() const {
    return result_of_call<Offset>([&](const auto& done) { replicator->submit_barrier(done); });
  }
  Result<OffsetRange> submit(const std::vector<EncodedBatch>& batches, Offset end) {
    return result_of_call<OffsetRange>(
        [&](const auto& done) { REQUIRE(log->submit(batches, end, Ack::os, done)); });
  }

  std::optional<raft::Node> node;
  std::optional<raft::NodeControl> control;
  std::string address;
  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  std::shared_ptr<Replicator> replicator{};
  Background background = Background::manual;
  std::optional<Log> log{};
};

// Three hosts. Only the first one can become the leader within a test's time, unless something
// hastens an election.
struct Hosts {
  static raft::NodeOptions without_timeouts() {
    raft::NodeOptions options = patient();
    options.election = std::chrono::minutes(2);
    return options;
  }

  explicit Hosts(const raft::NodeOptions& options = without_timeouts()) {
    for (std::uint64_t id = 1; id <= 3; ++id)
      founding.members.push_back({id, all.emplace_back(options).address});
  }
  void found() {
    for (Host& host : all) host.open(host.control->found("test", founding));
    REQUIRE(comes_true([&] { return all[0].leads(); }));
  }

  std::vector<Host> all;
  raft::Founding founding;
};

}  // namespace varve::test
