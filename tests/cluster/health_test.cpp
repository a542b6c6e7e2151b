// The decisions about sick nodes. The cluster simulator's scenarios test their effects.
#include "cluster/node/cluster_node.hpp"
#include "cluster/planning/disk_verdict.hpp"
#include "cluster/planning/stop_check.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/api/checks.hpp"
#include "stream/base/id_budget.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/detail/base/certificate_registry.hpp"
#include "varve/tier/object_store.hpp"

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
  CHECK(judge_disk({1ms, 20s}, 20s, false) == Health::disk_hung);
}

TEST_CASE("health: a node can stop if its partitions keep their quorums", "[health]") {
  PartitionDescription partition{
      "t", 0, 1, 1, 3, 2, false, {{1, true, true}, {2, true, true}, {3, true, true}}};
  const NodeReport well{.serves = true};
  std::map<NodeId, NodeReport> reports{{1, well}, {2, well}, {3, well}};
  const auto causes = [&](NodeId node) {
    return explain_stop_of(node, {partition}, reports).causes;
  };
  const auto verdict = [&](std::int32_t node) -> std::string {
    const StopExplanation check = explain_stop_of(node, {partition}, reports);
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
  SECTION("another node is full") {
    reports[3].condition = full_disk_condition();
    CHECK(verdict(1) == "wait");
    CHECK_THAT(causes(1).at(0), Catch::StartsWith("node 3 is disk-full"));
    CHECK(verdict(3) == "stop");
    reports[2].condition = full_disk_condition();
    CHECK(verdict(3) == "stop");
    reports[2].serves = false;  // its test has failed
    CHECK(verdict(3) == "wait");
  }
  SECTION("two disks are dead") {
    reports[1] = reports[2] = {{Health::disk_hung}};
    CHECK(verdict(1) == "stop");
    CHECK(verdict(3) == "wait");
    reports[1].serves = true;  // it has just recovered
    CHECK(verdict(1) == "wait");
  }
  SECTION("another node has not replied") {
    reports.erase(2);
    CHECK(causes(1) == std::vector<std::string>{"node 2 does not respond"});
  }
  SECTION("another node is stopping") {
    reports[2].serves = false;
    CHECK(verdict(1) == "wait");
  }
  SECTION("another replica has just failed") {
    reports[2].condition.findings = {{stream::checks::replica_failed, "", "", {"t"}}};
    CHECK(verdict(1) == "wait");
    partition.topic = "other";
    CHECK(verdict(1) == "stop");
  }
  SECTION("the others do not reach each other") {
    reports[3].unreached = {2};
    CHECK(causes(1) == std::vector<std::string>{"the link between nodes 2 and 3 is broken"});
    CHECK(verdict(2) == "stop");
  }
  SECTION("there is no leader") {
    partition.leader = -1;
    CHECK(verdict(1) == "wait");
  }
}

TEST_CASE("health: a node that has just stopped does not count for another's stop", "[health]") {
  TestCluster cluster;
  cluster.node(3).options.handover_timeout = 0ms;
  cluster.start();
  cluster.settle();
  const Admin admin(cluster[1]);
  REQUIRE(comes_true([&] { return admin.explain_stop(2).value().blocking.empty(); }));
  CHECK(admin.explain_stop(9).error() == stream::Errc::broker_id_not_registered);
  cluster.stop(3);
  const StopExplanation explained = admin.explain_stop(2).value();
  CHECK(explained.blocking.size() == 2);
  CHECK_THAT(explained.causes.at(0), Catch::StartsWith("node 3 "));
}

TEST_CASE("health: of two nodes that reserve their stops, only one may stop", "[health]") {
  TestCluster cluster;
  cluster.start();
  cluster.settle();
  const Admin admin(cluster[1]);
  const auto reserves = [&](std::int32_t node) {
    const auto verdict = admin.reserve_stop(node);
    return verdict && verdict->blocking.empty();
  };
  std::array<bool, 2> may_stop{};
  REQUIRE(comes_true([&] {
    std::thread other([&] { may_stop[1] = reserves(2); });
    may_stop[0] = reserves(1);
    other.join();
    if (!may_stop[0] && !may_stop[1]) may_stop[1] = reserves(2);
    return may_stop[0] || may_stop[1];
  }));
  CHECK(may_stop[0] != may_stop[1]);
  CHECK_FALSE(admin.explain_stop(3).value().blocking.empty());
}

TEST_CASE("health: a replica of the coordinator that cannot be opened is a finding", "[health]") {
  TestCluster cluster;
  cluster.start();
  cluster.settle();
  cluster.stop(3);
  auto lock =
      open_file_storage(cluster.node(3).directory / "_coordinator", false).value()->lock().value();
  cluster.start();
  const auto is_found = [&] {
    return std::ranges::any_of(stream::known_findings(cluster.service(1)), [](const auto& one) {
      return one.check == "replica-failed" && one.node == 3 && one.scope.topic == coordinator_topic;
    });
  };
  CHECK(comes_true(is_found));
  lock.reset();
  CHECK(comes_true([&] { return !is_found(); }));
}

TEST_CASE("health: every node has the findings of the others", "[health]") {
  TestCluster cluster;
  cluster.start();
  cluster.settle();
  const auto findings = [&] { return stream::known_findings(cluster.service(1)); };
  REQUIRE(comes_true([&] { return findings().empty(); }));
  stream::FindingSlot slot(ClusterNode::of(cluster.service(2))->context().findings);
  stream::Finding finding({"test", stream::Severity::warning}, "cause", "remedy", {"t", 4, "g"});
  slot.set({finding});
  finding.node = 2;
  finding.cause = "node 2: cause";
  REQUIRE(comes_true([&] { return findings().size() == 1; }));
  stream::Finding received = findings().at(0);
  received.age = {};
  CHECK(received == finding);
  slot.clear();
  CHECK(comes_true([&] { return findings().empty(); }));
}

TEST_CASE("health: a refusal at a limit and unusable TLS files are findings", "[health]") {
  TestCluster cluster(1);
  cluster.start();
  const auto count = [&](std::string_view check) {
    return std::ranges::count(stream::known_findings(cluster.service(1)), check,
                              &stream::Finding::check);
  };
  stream::IdBudget budget(ClusterNode::of(cluster.service(1))->context(),
                          stream::IdBudget::Kind::groups);
  stream::Deferred after;
  REQUIRE(budget.admit({"g", 1, true}, after).ok());
  CHECK(count("limit-reached") == 0);
  REQUIRE_FALSE(budget.admit({"g", budget.limit().bytes, true}, after).ok());
  CHECK(count("limit-reached") == 1);

  detail::publish_certificates(&cluster, {{.file = "/tls.crt", .reload_failing = true}});
  CHECK(count("certificate-reload") == 1);
  detail::withdraw_certificates(&cluster);
  CHECK(count("certificate-reload") == 0);
}

TEST_CASE("health: a store that hangs is a finding", "[health]") {
  struct HungStore final : tier::ObjectStore {
    std::string describe() const override { return "hung://"; }
    Result<void> put(std::string_view, const tier::Body&, const std::stop_token&) override {
      return {};
    }
    Result<std::uint64_t> get(std::string_view, const tier::Sink&,
                              const std::stop_token&) override {
      return std::uint64_t{0};
    }
    Result<std::vector<tier::ObjectInfo>> list(std::string_view, const std::stop_token&) override {
      return std::vector<tier::ObjectInfo>();
    }
    Result<void> remove(std::string_view, const std::stop_token&) override {
      meanwhile();
      return {};
    }
    std::function<void()> meanwhile;
  };
  const auto outcomes = std::make_shared<stream::Outcomes>();
  const auto findings = [&] {
    stream::Findings all;
    outcomes->report(all);
    return all;
  };
  const auto hung = std::make_shared<HungStore>();
  hung->meanwhile = [&] {
    REQUIRE(comes_true([&] { return !findings().empty(); }));
    CHECK(findings().at(0).check == "store-hung");
  };
  const auto store = stream::make_timed_store(hung, outcomes);
  CHECK(store->remove("key", {}));
  CHECK(findings().empty());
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
