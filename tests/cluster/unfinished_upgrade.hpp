// Takes a running TestCluster back to an earlier protocol level.
#pragma once

#include <string>

#include "cluster/metadata/record_format.hpp"
#include "cluster/node/cluster_node.hpp"
#include "cluster/test_cluster.hpp"

namespace varve::cluster {

// Stores that level, then creates `topic`. Returns false if the level did not stay: the controller
// periodically stores the level that it last read. Its commands run after such a write.
inline bool store_level(stream::Broker& controller, const std::string& topic,
                        std::uint32_t number) {
  const KeyValue level = put(LevelRecord{number});
  const auto table = ClusterNode::of(*controller.service())->agent().table();
  const auto leadership = table->leadership();
  if (!leadership) return false;
  Metadata metadata;
  REQUIRE(metadata.apply(table->scan(""), 0));
  // With the floor as the minimum, the running controller does not raise a lower level.
  // The mark of a cluster that was new at level 1 may still be there, and must not defeat a hold.
  const Changes changes{
      level, put(ClusterRecord{metadata.cluster()->next_node, stream::protocol_level_floor}),
      KeyValue{new_cluster_entry().key, encode_record()}};
  const auto written =
      stream::wait_for<Status>([&](const auto& done) { table->write(*leadership, changes, done); });
  return written.ok() && controller.create_topic(topic) && table->get(level.key) == level.value;
}

// Adds a topic, and a node that stays down so that the level cannot rise again.
inline void undo_upgrade(TestCluster& nodes, std::uint32_t level) {
  const std::int32_t absent = nodes.join();
  nodes.stop(absent);
  std::string topic;
  int attempts = 0;
  REQUIRE(comes_true([&] {
    topic = fmt::format("level-{}", ++attempts);
    return store_level(nodes[nodes.leader(metadata_topic)], topic, level);
  }));
  for (std::int32_t id = 1; id < absent; ++id) {
    stream::Service& node = nodes.service(id);
    REQUIRE(comes_true([&] { return node.catalog().topic(topic) != nullptr; }));
  }
}

}  // namespace varve::cluster
