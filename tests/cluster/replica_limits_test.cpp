// Nodes that can serve different numbers of replicas.
#include "cluster/golden_samples.hpp"
#include "cluster/node/gossip/capacity_hint.hpp"
#include "cluster/planning/placement.hpp"
#include "cluster/test_cluster.hpp"

namespace varve::cluster {

TEST_CASE("replica limits: the hint keeps its form, and a malformed one is ignored", "[cluster]") {
  Endpoints endpoints;
  add_capacity_hint(endpoints, 151);
  CHECK(endpoints == Endpoints{{"#replicas_max/1", "151"}});
  CHECK(find_capacity_hint(endpoints) == 151u);
  for (const char* text : {"", "-1", "x", "99999999999"})
    CHECK_FALSE(find_capacity_hint({{capacity_hint_name, text}}));
}

TEST_CASE("replica limits: a report with the hint keeps its encoding", "[formats]") {
  message::Report report{.node = 1, .endpoints = {{"kafka", "a:9"}}};
  add_capacity_hint(report.endpoints, 151);
  Samples all;
  all["report"] = text(encode_request({{}, report}));
  check_golden(all, "capacity_level2.txt");
}

TEST_CASE("replica limits: rebalancing counts a replica that is still leaving", "[cluster]") {
  const std::vector<Candidate> nodes{{.id = 1, .replicas = 4, .leaders = 4, .replicas_max = 4},
                                     {.id = 2, .replicas = 10, .leaders = 10},
                                     {.id = 3, .replicas_max = 1}};
  std::vector<NodeIds> partitions{NodeIds{1}, NodeIds{2}};
  Placement placement(nodes);
  placement.rebalance(partitions);
  CHECK(partitions[0] == NodeIds{3});
  CHECK(partitions[1] == NodeIds{2});
}

TEST_CASE("replica limits: no command overfills a node", "[cluster]") {
  TestCluster nodes;
  nodes.node(1).broker_options.node_partitions_max = 1;
  nodes.node(2).broker_options.node_partitions_max = 2;
  nodes.node(3).broker_options.node_partitions_max = 4;
  nodes.start();
  nodes.settle();
  const auto is_refused = [](const auto& result) {
    return stream::code_of(result) == stream::Errc::policy_violation;
  };
  CHECK(is_refused(nodes[1].create_topic("t", {.partitions = 2, .replicas = 3})));
  CHECK(is_refused(nodes[1].create_topic("t", {.partitions = 8, .replicas = 1})));
  nodes[1].create_topic("t", {.partitions = 7, .replicas = 1}).value();
  nodes.settle();
  const std::int32_t host = nodes.replicas("t").at(0);
  CHECK(is_refused(nodes.admin().reassign("t", 0, {host % 3 + 1})));
  CHECK(is_refused(nodes.admin().set_replicas("t", 2)));
  CHECK(is_refused(nodes.admin().decommission_node(3)));
  CHECK(nodes.admin().rebalance().value() == 0);
  for (std::int32_t id = 1; id <= 3; ++id) {
    CHECK(nodes.service(id).counters().node_partitions ==
          nodes.node(id).broker_options.node_partitions_max);
    CHECK(nodes.node(id).events->count("partition_limit_near") == 1);
    CHECK(nodes.service(1).catalog().cluster()->find(id)->endpoints.empty());
  }
  nodes.stop(3);
  nodes.node(3).broker_options.node_partitions_max = 5;
  nodes.start();
  CHECK(comes_true([&] { return nodes[1].create_topic("u", {.replicas = 1}).has_value(); }));
}

}  // namespace varve::cluster
