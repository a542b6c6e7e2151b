// Reassigning partitions, and adding, decommissioning and replacing nodes.
#include <set>

#include "cluster/test_cluster.hpp"
#include "stream/admin/cluster_health.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::cluster {
namespace {

void decommission(TestCluster& nodes, std::int32_t id) {
  const Admin admin(nodes[nodes.size()]);
  admin.decommission_node(id).value();
  REQUIRE(comes_true([&] {
    const auto all = admin.describe().value().nodes;
    return std::any_of(all.begin(), all.end(), [&](const NodeDescription& one) {
      return one.id == id && one.state == "decommissioned";
    });
  }));
}

}  // namespace

TEST_CASE("cluster: partitions are under-replicated until a removed node is replaced",
          "[cluster][moves]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 2}).value();
  nodes.settle();
  nodes.stop(3);
  REQUIRE(comes_true([&] { return nodes.admin().remove_node(3).has_value(); }));
  stream::Service& service = nodes.service(1);
  REQUIRE(comes_true([&] {
    const stream::ClusterHealth health = stream::summarize_cluster(service);
    return !health.nodes.contains(3) && health.leaderless + health.moving == 0;
  }));
  CHECK(stream::summarize_cluster(service).under_replicated == 2);
  CHECK(stream::describe_replication(service, *service.catalog().topic("t")).replicas == 3);
  CHECK(std::ranges::count_if(stream::known_findings(service), [](const stream::Finding& one) {
          return one.check == "under-replicated" && one.scope.topic == "t";
        }) == 1);

  nodes.join();
  CHECK(comes_true([&] { return stream::summarize_cluster(service).under_replicated == 0; }));
}

TEST_CASE("cluster: a partition that moves back does not reuse its old copy", "[cluster][moves]") {
  TestCluster nodes;
  for (const int id : {1, 2, 3}) nodes.node(id).options.snapshot_spread = 10min;
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 1, .replicas = 2}).value();
  const auto move_to = [&](const Ids& ids) {
    nodes.admin().reassign("t", 0, ids).value();
    REQUIRE(comes_true([&] { return nodes.replicas("t", 0) == ids; }));
    nodes.settle();
  };
  move_to({1, 2});
  append_values(nodes[1], "t", numbered(0, 5));
  move_to({3, 2});
  REQUIRE(nodes.folders(1, "t") == 1);

  move_to({1, 2});
  CHECK(nodes.node(1).events->count("replica_deleted") == 1);
  CHECK(nodes.node(1).events->count("replica_discarded") == 0);
  CHECK(all_values(nodes[1], "t") == numbered(0, 5));
}

TEST_CASE("cluster: replacing all nodes keeps records and offsets", "[cluster][moves]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 3}).value();
  append_values(nodes[1], "t", numbered(0, 20));
  {
    stream::Consumer consumer = nodes[2].consumer({"t"}, {.group = "g"}).value();
    CHECK(next_values(consumer, 20) == numbered(0, 20));
    consumer.commit().value();
  }
  for (const int old : {1, 2}) {
    nodes.join();
    decommission(nodes, old);
    CHECK(comes_true([&] { return nodes.folders(old, "t") == 0; }));
    nodes.stop(old);
    nodes.admin().remove_node(old).value();
    nodes.settle();
  }
  nodes.stop(3);  // this one is replaced after it has died
  nodes.join();
  REQUIRE(comes_true([&] { return nodes.admin().remove_node(3).has_value(); }));
  nodes.settle();
  for (std::size_t i = 0; i < 3; ++i) {
    const Ids ids = nodes.replicas("t", i);
    CHECK(std::set(ids.begin(), ids.end()) == std::set{4, 5, 6});
  }

  append_values(nodes[6], "t", numbered(20, 25));
  CHECK(all_values(nodes[6], "t") == numbered(0, 25));
  stream::Consumer consumer = nodes[5].consumer({"t"}, {.group = "g"}).value();
  CHECK(next_values(consumer, 5) == numbered(20, 25));

  nodes.open(3);
  CHECK(fails_with(wait_until_ready(nodes[3], patience), "removed"));
  nodes.stop(3);
  CHECK(fails_with(nodes.try_open(3), "removed"));
  CHECK(nodes.folders(3, "t") == 3);
}

TEST_CASE("cluster: a move survives the controller, and can be cancelled", "[cluster][moves]") {
  TestCluster nodes;
  nodes.start();
  nodes.join();
  nodes[1].create_topic("t", {.replicas = 1}).value();
  append_values(nodes[1], "t", numbered(0, 10));
  nodes.admin().reassign("t", 0, {1, 2}).value();
  nodes.settle();
  CHECK(nodes.replicas("t") == Ids{1, 2});

  nodes.stop(4);
  nodes.admin().reassign("t", 0, {4, 3}).value();
  const stream::Reassignment move = nodes.service(1).catalog().reassignments().at(0);
  CHECK(move.adding == Ids{4, 3});
  CHECK(move.removing == Ids{1, 2});
  REQUIRE(comes_true([&] { return nodes.admin().partitions("t").value()[0].replicas[1].in_sync; }));
  append_values(nodes[1], "t", numbered(10, 15));
  nodes.admin().cancel_reassignment("t", 0).value();
  nodes.settle();
  CHECK(nodes.replicas("t") == Ids{1, 2});
  CHECK(comes_true([&] { return nodes.folders(3, "t") == 0; }));

  nodes.admin().reassign("t", 0, {4, 3}).value();
  const std::int32_t controller = nodes.leader(metadata_topic);
  nodes.stop(controller);
  nodes.start();
  nodes.settle();
  CHECK(nodes.replicas("t") == Ids{4, 3});
  CHECK(comes_true([&] { return nodes.folders(1, "t") + nodes.folders(2, "t") == 0; }));
  CHECK(all_values(nodes[1], "t") == numbered(0, 15));
}

TEST_CASE("cluster: a rebalance gives a new node its share", "[cluster][moves]") {
  TestCluster nodes(2);
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 6, .replicas = 2}).value();
  append_values(nodes[1], "t", numbered(0, 30));
  nodes.join();
  CHECK(comes_true([&] { return nodes.replicas(coordinator_topic).size() == 3; }));
  CHECK(nodes.admin().rebalance().value() > 0);
  nodes.settle();
  for (const int id : {1, 2, 3}) CHECK(comes_true([&] { return nodes.folders(id, "t") == 4; }));
  CHECK(nodes.admin().rebalance().value() == 0);
  CHECK(all_values(nodes[3], "t") == numbered(0, 30));
}

TEST_CASE("cluster: leadership returns on request if balancing is off", "[cluster][moves]") {
  TestCluster nodes;
  for (const int id : {1, 2, 3}) nodes.node(id).options.balance_leaders = false;
  nodes.start();
  nodes[1].create_topic("t").value();
  nodes.settle();
  const std::int32_t first = nodes.replicas("t").front();
  nodes.stop(first);
  nodes.leader("t");
  nodes.start();
  const auto elect = [&] {
    return stream::wait_for<stream::Status>([&](const auto& done) {
             nodes.service(1).catalog().elect_leader({"t", 0}, done);
           })
        .code;
  };
  CHECK(comes_true([&] { return elect() == stream::Errc::election_not_needed; }));
  CHECK(nodes.leader("t") == first);
}

}  // namespace varve::cluster
