// Founding, joining, restarting and losing nodes.
#include "cluster/test_cluster.hpp"

namespace varve::cluster {

TEST_CASE("cluster: a replicated topic survives the loss of its leader", "[cluster][lifecycle]") {
  TestCluster nodes;
  const bool hands_over = GENERATE(true, false);
  for (const int id : {1, 2, 3}) nodes.node(id).options.handover_timeout = hands_over ? 60s : 0s;
  nodes.start();
  CHECK(status(nodes[2]).id == 2);
  CHECK(status(nodes[2]).cluster_id == status(nodes[3]).cluster_id);

  nodes[2].create_topic("t", {.partitions = 3}).value();
  CHECK(nodes.service(2).catalog().topic("t")->partitions[0].replicas.size() == 3);
  append_values(nodes[2], "t", numbered(0, 20));
  nodes.settle();

  const std::int32_t lost = nodes.leader(metadata_topic);
  nodes.stop(lost);
  append_values(nodes[nodes.any()], "t", numbered(20, 40));
  CHECK(all_values(nodes[nodes.any()], "t") == numbered(0, 40));
  nodes[nodes.any()].create_topic("later").value();
  append_values(nodes[nodes.any()], "later", {"x"});
  CHECK(comes_true(
      [&] { return !nodes.service(nodes.any()).catalog().cluster()->find(lost)->alive; }));

  nodes.start({lost});
  nodes.settle();
  CHECK(all_values(nodes[lost], "later") == Strings{"x"});
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(comes_true([&] { return nodes.leader("t", i) == nodes.replicas("t", i).front(); }));
}

TEST_CASE("cluster: all nodes restart in any order", "[cluster][lifecycle]") {
  TestCluster nodes;
  nodes.start();
  nodes.join();
  nodes[4].create_topic("t", {.partitions = 4}).value();
  append_values(nodes[4], "t", numbered(0, 20));
  const std::string id = status(nodes[4]).cluster_id;
  nodes.settle();
  nodes.stop_all();

  nodes.open(4);
  nodes.open(3);
  CHECK(fails_with(wait_until_ready(nodes[3], 0ms), "not ready"));
  CHECK(comes_true(
      [&] { return status(nodes[3]).waiting_for.find("majority") != std::string::npos; }));
  CHECK(fails_with(Admin(nodes[3]).describe(), "not ready"));
  nodes.start({2, 3, 4});
  CHECK(status(nodes[4]).cluster_id == id);
  CHECK(all_values(nodes[4], "t") == numbered(0, 20));
  nodes.start();
  nodes.settle();
}

TEST_CASE("cluster: a wiped node gets its replicas back", "[cluster][lifecycle]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 2}).value();
  append_values(nodes[1], "t", numbered(0, 20));
  const std::string id = status(nodes[1]).cluster_id;
  for (const int wiped : {1, 2, 3}) {
    nodes.settle();
    nodes.wipe(wiped);
    REQUIRE(comes_true([&] { return nodes.admin().describe().value().under_replicated == 4; }));
    nodes.start({wiped});
    CHECK(status(nodes[wiped]).id == wiped);
    CHECK(status(nodes[wiped]).cluster_id == id);
  }
  nodes.settle();
  CHECK(all_values(nodes[1], "t") == numbered(0, 20));
}

TEST_CASE("cluster: a node that once started without its disk can use it again",
          "[cluster][lifecycle]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t").value();
  nodes[1].create_topic("single", {.replicas = 1}).value();
  nodes.admin().reassign("single", 0, {3}).value();
  append_values(nodes[1], "single", {"x"});
  nodes.settle();
  nodes.stop(3);
  const auto disk = nodes.node(3).directory;
  nodes.node(3).directory += "-mount-point";
  REQUIRE(comes_true([&] { return nodes.admin().describe().value().under_replicated == 4; }));
  nodes.start();
  append_values(nodes[1], "t", {"y"});
  REQUIRE(comes_true([&] { return nodes.admin().describe().value().under_replicated == 1; }));
  nodes.stop(3);
  nodes.node(3).directory = disk;
  nodes.start();
  CHECK(all_values(nodes[1], "single") == Strings{"x"});
  CHECK(comes_true([&] { return nodes.node(3).events->count("replica_discarded") == 2; }));
  nodes.settle();
}

TEST_CASE("cluster: a node is known by the name that it listens on", "[cluster][lifecycle]") {
  TestCluster nodes(1);
  Options& options = nodes.node(1).options;
  options.peers = {options.listen = nodes.node(1).port.address("localhost")};
  nodes.start();
  CHECK(status(nodes[1]).address == options.listen);
}

TEST_CASE("cluster: a wiped sole founder does not found a second cluster", "[cluster][lifecycle]") {
  TestCluster nodes(1);
  nodes.start();
  nodes.prepare().options.join = {nodes.node(1).port.address("localhost")};
  nodes.start();
  nodes.join();
  nodes.settle();
  CHECK(comes_true([&] { return nodes.replicas(coordinator_topic).size() == 3; }));
  CHECK(comes_true([&] { return nodes.replicas(metadata_topic).size() == 3; }));
  nodes.settle();
  const std::string id = status(nodes[1]).cluster_id;
  append_values(nodes[1], "t", {"before"});
  nodes.settle();
  nodes.stop_all();
  nodes.wipe(1);
  nodes.open(1);
  CHECK(!wait_until_ready(nodes[1], 30s));
  CHECK_THAT(status(nodes[1]).waiting_for, Catch::Contains("varve node init"));
  CHECK(init_cluster(nodes.node(1).directory, nodes.node(1).options).error() == Errc::locked);
  nodes.start();
  CHECK(status(nodes[1]).cluster_id == id);
  CHECK(all_values(nodes[1], "t") == Strings{"before"});
}

TEST_CASE("cluster: every node learns the others' endpoints", "[cluster][lifecycle]") {
  TestCluster nodes(2);
  nodes.node(2).options.rack = "r2";
  nodes.start();
  nodes.service(2).catalog().advertise("kafka", "b.example:9092");
  CHECK(comes_true(
      [&] { return nodes.service(1).catalog().cluster()->find(2)->endpoints.contains("kafka"); }));
  const auto described = Admin(nodes.node(1).options.listen).describe().value();
  CHECK(described.nodes.at(1).endpoints.at("kafka") == "b.example:9092");
  CHECK(described.nodes.at(1).rack == "r2");
}

TEST_CASE("cluster: closing a node ends the requests that wait", "[cluster][lifecycle]") {
  TestCluster nodes;
  nodes.open(1);
  std::promise<stream::Status> deleted;
  nodes.service(1).catalog().delete_topic("t",
                                          [&](const auto& status) { deleted.set_value(status); });
  nodes[1].close().value();
  CHECK(deleted.get_future().get().code == stream::Errc::broker_not_available);
  CHECK(code_of(nodes[1].create_topic("t")) == stream::Errc::broker_not_available);
  CHECK(code_of(Admin(nodes[1]).describe()) == stream::Errc::broker_not_available);
  CHECK_FALSE(wait_until_ready(nodes[1], patience));
}

}  // namespace varve::cluster
