// The decisions about sick nodes. The cluster simulator's scenarios test their effects.
#include "cluster/planning/disk_verdict.hpp"
#include "cluster/planning/stop_check.hpp"
#include "cluster/test_cluster.hpp"

namespace varve::cluster {
namespace {

TEST_CASE("health: a disk is judged against the majority", "[health]") {
  using stream::Health;
  CHECK(majority_latency({500ms, 1ms, 2ms}) == 2ms);
  CHECK(majority_latency({500ms, 1ms, 2ms, 400ms}) == 400ms);
  CHECK(judge_disk({500ms}, 2ms, false) == Health::disk_slow);
  CHECK(judge_disk({500ms}, 400ms, false) == Health::up);
  CHECK(judge_disk({70ms}, 2ms, false) == Health::up);
  CHECK(judge_disk({70ms}, 2ms, true) == Health::disk_slow);
  CHECK(judge_disk({1ms, 10s}, 2ms, false) == Health::disk_hung);
  CHECK(judge_disk({1ms, 10s}, 9s, false) == Health::up);
  CHECK(judge_disk({1ms, 40s}, 40s, false) == Health::disk_hung);
}

TEST_CASE("health: a node can stop if its partitions keep their quorums", "[health]") {
  PartitionDescription partition{
      "t", 0, 1, 1, 3, 2, false, {{1, true, true}, {2, true, true}, {3, true, true}}};
  const auto verdict = [&](std::int32_t node) -> std::string {
    const StopCheck check = check_stop_of(node, {partition});
    return !check.blocking.empty() ? "wait" : check.unprotected.empty() ? "stop" : "unprotected";
  };
  CHECK(verdict(1) == "stop");
  SECTION("another replica lags") {
    partition.replicas[2].in_sync = false;
    CHECK(verdict(1) == "wait");
    CHECK(verdict(3) == "stop");
    CHECK(verdict(4) == "stop");
  }
  SECTION("all replicas must store a write") {
    partition.write_quorum = 3;
    CHECK(verdict(1) == "unprotected");
    partition.replicas[2].in_sync = false;
    CHECK(verdict(1) == "wait");
  }
  SECTION("there is no leader") {
    partition.leader = -1;
    CHECK(verdict(1) == "wait");
  }
}

TEST_CASE("health: a node that has just stopped gets no new replica", "[health]") {
  TestCluster cluster(4);
  cluster.node(4).options.handover_timeout = 0ms;
  cluster.start();
  cluster.settle();
  cluster.stop(4);
  const std::int32_t controller = cluster.leader(metadata_topic);
  REQUIRE(
      comes_true([&] { return !cluster.service(controller).catalog().cluster()->find(4)->alive; }));
  REQUIRE(cluster[1].create_topic("t", {.partitions = 4}));
  for (std::size_t i = 0; i < 4; ++i) CHECK(std::ranges::count(cluster.replicas("t", i), 4) == 0);
}

}  // namespace
}  // namespace varve::cluster
