// Moves that the controller begins by itself.
#include "cluster/golden_samples.hpp"
#include "cluster/planning/outages.hpp"
#include "cluster/planning/planner.hpp"
#include "cluster/test_cluster.hpp"

namespace varve::cluster {
namespace {

// Metadata without brokers. Nodes 1 to 3 have the internal groups and the partitions of a topic.
struct PaperCluster {
  PaperCluster(NodeId nodes, std::int32_t partitions) {
    apply(planner().found({{1, "n:1"}, {2, "n:2"}, {3, "n:3"}}));
    apply(planner().plan(command::CreateTopic{.name = "t", .partitions = partitions}).value());
    for (NodeId id = 4; id <= nodes; ++id) add(id);
  }

  void add(NodeId id) { apply({{put(NodeRecord{id, fmt::format("n:{}", id)})}}); }
  std::uint32_t apply(const Plan& plan) {
    REQUIRE(metadata.apply(plan.changes, metadata.position() + 1));
    return plan.result;
  }
  void complete_moves() { apply(planner().maintain()); }

  Planner planner() {
    Observations seen;
    seen.is_down = [this](NodeId id) { return contains(down, id); };
    seen.is_alive = std::not_fn(seen.is_down);
    seen.is_disk_full = [this](NodeId id) { return contains(full, id); };
    seen.is_usable = [this](NodeId id) { return !contains(down, id) && !contains(full, id); };
    seen.replicas_max = [this](NodeId) { return replicas_max; };
    seen.report = [this](const GroupId& group) {
      report = {.version = metadata.assignment(group)->version, .settled = true};
      return has_leaders ? &report : nullptr;
    };
    seen.random = [] { return std::uint64_t{2}; };
    seen.random_uuid = [] { return Uuid{1}; };
    return {metadata, options, seen};
  }

  int replicas_on(NodeId node) const {
    int count = 0;
    metadata.for_each_group(
        [&](const GroupId&, const Assignment& one) { count += one.has_host(node) ? 1 : 0; });
    return count;
  }

  Metadata metadata;
  stream::BrokerOptions options;
  NodeIds down;
  NodeIds full;
  std::uint32_t replicas_max = UINT32_MAX;
  bool has_leaders = true;
  GroupReport report;
};

std::uint64_t summed_counter(TestCluster& nodes, std::uint64_t stream::BrokerCounters::*counter) {
  std::uint64_t sum = 0;
  for (std::int32_t id = 1; id <= nodes.size(); ++id)
    if (nodes.node(id).broker) sum += nodes.service(id).counters().*counter;
  return sum;
}

bool any_node_logs(TestCluster& nodes, const std::string& event) {
  return comes_true([&] {
    for (std::int32_t id = 1; id <= nodes.size(); ++id)
      if (nodes.node(id).events->count(event) > 0) return true;
    return false;
  });
}

// Starts the founders. One more node is ready to join them.
void start_before_spare(TestCluster& nodes, const std::function<void(Options&)>& configure) {
  Ids founders;
  for (std::int32_t id = 1; id <= nodes.size(); ++id) founders.push_back(id);
  nodes.prepare().options.join = nodes.node(1).options.peers;
  for (std::int32_t id = 1; id <= nodes.size(); ++id) {
    nodes.node(id).options.handover_timeout = 0s;
    configure(nodes.node(id).options);
  }
  nodes.start(founders);
}

}  // namespace

TEST_CASE("healing: a node is lost only after an unbroken outage of few nodes", "[healing]") {
  const Clock::time_point start;
  Outages outages(10s, 1);
  CHECK(outages.update({1}, start).empty());
  CHECK(outages.update({}, start + 5s).empty());
  CHECK(outages.update({1}, start + 10s).empty());
  CHECK(outages.update({1}, start + 20s) == NodeIds{1});
  CHECK(outages.update({1, 2}, start + 21s).empty());
  CHECK(outages.update({1, 2}, start + 60s).empty());
  CHECK(outages.update({1}, start + 80s).empty());
  CHECK(outages.update({1}, start + 90s) == NodeIds{1});
  CHECK(Outages(0s, 1).update({1}, start).empty());
}

TEST_CASE("healing: a few groups move at a time, the cluster's own first", "[healing]") {
  PaperCluster paper(4, 3);
  paper.down = {2};
  for (const std::uint32_t moves : {2u, 2u, 1u}) {
    CHECK(paper.apply(paper.planner().heal({2}, 2).plan) == moves);
    CHECK(paper.planner().heal({2}, 2).plan.changes.empty());
    for (const GroupId& own : {metadata_group, coordinator_group})
      CHECK(paper.metadata.assignment(own)->votes(4));
    paper.complete_moves();
  }
  CHECK(paper.replicas_on(2) == 0);

  paper.add(5);  // the next spare
  CHECK(paper.planner().maintain().changes.empty());
  paper.down = {};
  paper.complete_moves();
  CHECK(paper.metadata.assignment(metadata_group)->voters == 5);
}

TEST_CASE("healing: a group without a leader or a spare stays as it is", "[healing]") {
  PaperCluster paper(4, 1);
  paper.has_leaders = GENERATE(false, true);
  paper.down = paper.has_leaders ? NodeIds{2, 4} : NodeIds{2};
  const HealingPlan healing = paper.planner().heal({2}, 8);
  CHECK(healing.plan.changes.empty());
  CHECK((paper.has_leaders ? healing.without_spare : healing.without_quorum) == 3);
}

TEST_CASE("healing: a move whose spare has failed is reported, then redirected", "[healing]") {
  PaperCluster paper(4, 1);
  paper.down = {2};
  paper.apply(paper.planner().heal({2}, 3).plan);
  paper.add(5);
  paper.down = {2, 4};
  CHECK(paper.planner().heal({2}, 3).without_quorum == 3);
  CHECK(paper.apply(paper.planner().heal({2, 4}, 3).plan) == 3);
  CHECK(paper.replicas_on(5) == 3);
}

TEST_CASE("healing: a spare whose disk fills up is replaced by another", "[healing]") {
  PaperCluster paper(4, 1);
  paper.down = {2};
  paper.apply(paper.planner().heal({2}, 3).plan);
  paper.full = {4};
  CHECK(paper.planner().heal({2}, 3).without_spare == 3);
  paper.add(5);
  CHECK(paper.apply(paper.planner().heal({2}, 3).plan) == 3);
  paper.complete_moves();
  CHECK(paper.replicas_on(4) == 0);
  CHECK(paper.replicas_on(5) == 3);
}

TEST_CASE("healing: a spare takes no more partitions than it can serve", "[healing]") {
  PaperCluster paper(4, 3);
  paper.down = {2};
  paper.replicas_max = 1;
  const HealingPlan healing = paper.planner().heal({2}, 8);
  CHECK(healing.without_spare == 2);
  paper.apply(healing.plan);
  CHECK(paper.replicas_on(4) == 3);  // with the metadata and the coordinator
}

TEST_CASE("healing: balancing waits for other moves, takes small steps and ends", "[healing]") {
  PaperCluster paper(4, 20);
  paper.apply(paper.planner().plan(command::Reassign{{"t", 0}, {4, 1, 2}}).value());
  CHECK(paper.planner().balance(3).changes.empty());
  for (int round = 0; round < 10; ++round) {
    paper.complete_moves();
    CHECK(paper.apply(paper.planner().balance(3)) <= 3);
  }
  CHECK(paper.replicas_on(4) == 15);
  CHECK(paper.planner().plan(command::Rebalance{}).value().changes.empty());
}

TEST_CASE("healing: an automatic move keeps its encoding", "[formats]") {
  check_golden({{"balancing", *put(coordinator_group, {.automatic = AutoMove::balancing}).value},
                {"healing", *put(coordinator_group, {.automatic = AutoMove::healing}).value}},
               "healing_level2.txt");
}

TEST_CASE("healing: a spare replaces the controller, and a second loss is survived",
          "[cluster][healing]") {
  TestCluster nodes;
  start_before_spare(nodes, [](Options& options) { options.heal_after = 300ms; });
  nodes[1].create_topic("t").value();
  append_values(nodes[1], "t", numbered(0, 10));
  {
    stream::Consumer consumer = nodes[1].consumer({"t"}, {.group = "g"}).value();
    next_values(consumer, 10);
    consumer.commit().value();
  }
  nodes.settle();
  const std::int32_t lost = nodes.leader(metadata_topic);
  nodes.stop(lost);
  CHECK(any_node_logs(nodes, "healing_blocked"));
  CHECK(comes_true([&] {
    return summed_counter(nodes, &stream::BrokerCounters::healing_blocked_partitions) == 3;
  }));
  nodes.start({4});
  REQUIRE(any_node_logs(nodes, "healing_finished"));
  nodes.settle();
  CHECK(summed_counter(nodes, &stream::BrokerCounters::healing_moves) > 0);

  nodes.stop(nodes.any());
  append_values(nodes[4], "t", {"v10"});
  {
    stream::Consumer consumer = nodes[4].consumer({"t"}, {.group = "g"}).value();
    CHECK(next_values(consumer, 1) == Strings{"v10"});
  }
  nodes.start({lost});  // with its outdated replicas, it is the spare now
  nodes.settle();
  CHECK(all_values(nodes[lost], "t") == numbered(0, 11));
}

TEST_CASE("healing: the controller pauses while many nodes are down", "[cluster][healing]") {
  TestCluster nodes(5);
  start_before_spare(nodes, [](Options&) {});
  nodes.settle();
  for (const int id : {4, 5}) nodes.stop(id);
  CHECK(any_node_logs(nodes, "healing_paused"));
  const auto paused = [&] {
    return summed_counter(nodes, &stream::BrokerCounters::healing_paused);
  };
  CHECK(comes_true([&] { return paused() == 1; }));
  nodes.start({4});
  CHECK(comes_true([&] { return paused() == 0; }));
}

TEST_CASE("healing: a new node is filled at the limited rate", "[cluster][healing]") {
  TestCluster nodes(1);
  start_before_spare(nodes, [](Options& options) {
    options.rebalance_after = 100ms;
    options.auto_move_bytes_per_second = 1024;
  });
  const Strings values(12, std::string(125'000, '.'));
  for (const char* topic : {"a", "b"}) {
    nodes[1].create_topic(topic, {.replicas = 1}).value();
    append_values(nodes[1], topic, values);
  }
  nodes.start();
  REQUIRE(comes_true(
      [&] { return summed_counter(nodes, &stream::BrokerCounters::balancing_moves) == 1; }));
  // An operator's move of the same size starts later and overtakes it.
  const std::string slow = nodes.replicas("a").size() == 2 ? "a" : "b";
  const std::string fast = slow == "a" ? "b" : "a";
  nodes.admin().reassign(fast, 0, {1, 2}).value();
  REQUIRE(comes_true([&] { return !nodes.admin().partitions(fast).value().at(0).moving; }));
  CHECK(nodes.replicas(slow) == Ids{2, 1});

  nodes.stop_all();
  for (const int id : {1, 2}) nodes.node(id).options.auto_move_bytes_per_second = 0;
  nodes.start();
  nodes.settle();
  CHECK(nodes.replicas(slow) == Ids{2});
  CHECK(all_values(nodes[2], slow).size() == values.size());
}

}  // namespace varve::cluster
