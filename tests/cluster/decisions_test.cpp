// The pure functions of the control plane: placement, membership steps and the choice of a survivor.
#include <algorithm>
#include <set>

#include "cluster/node/controller/recovery.hpp"
#include "cluster/node/replicas/next_step.hpp"
#include "cluster/planning/placement.hpp"
#include "support/catch.hpp"

namespace varve::cluster {
namespace {

std::vector<Candidate> in_racks(int nodes, int racks) {
  std::vector<Candidate> all;
  for (int id = 1; id <= nodes; ++id)
    all.push_back({id, racks == 0 ? "" : "rack" + std::to_string(id % racks)});
  return all;
}

void add_load(std::vector<Candidate>& nodes, const std::vector<NodeIds>& partitions) {
  for (Candidate& node : nodes) {
    node.replicas = node.leaders = 0;
    for (const NodeIds& one : partitions) {
      node.replicas += contains(one, node.id) ? 1u : 0u;
      node.leaders += one.front() == node.id ? 1u : 0u;
    }
  }
}

std::uint32_t spread(const std::vector<Candidate>& nodes, std::uint32_t Candidate::*load) {
  std::set<std::uint32_t> values;
  for (const Candidate& node : nodes) values.insert(node.*load);
  return *values.rbegin() - *values.begin();
}

std::size_t racks_of(const NodeIds& partition, int racks) {
  std::set<int> used;
  for (const NodeId id : partition) used.insert(racks == 0 ? id : id % racks);
  return used.size();
}

Replication::Member synced(const char* address, bool votes = true) {
  return {.address = address, .votes = votes, .last_contact = Millis(0), .in_sync = true};
}

GroupGoal goal_of(const std::vector<std::string>& voters, const std::string& self) {
  GroupGoal goal{.self = self, .silence = Millis(100)};
  for (const std::string& address : voters) goal.members.push_back({address, true, true, true});
  return goal;
}

}  // namespace

TEST_CASE("placement: replicas use all racks, few copysets and all nodes evenly", "[placement]") {
  const int count = GENERATE(3, 6, 12, 30);
  const int racks = GENERATE(0, 2, 3);
  CAPTURE(count, racks);
  std::vector<Candidate> nodes = in_racks(count, racks);
  Placement placement(nodes);
  std::vector<NodeIds> partitions;
  std::set<std::set<NodeId>> copysets;
  for (int i = 0; i < 20 * count; ++i) {
    const NodeIds& placed = partitions.emplace_back(placement.place(3));
    REQUIRE(racks_of(placed, 0) == 3);
    REQUIRE(racks_of(placed, racks) == (racks == 2 ? 2 : 3));
    copysets.emplace(placed.begin(), placed.end());
  }
  CHECK(std::ssize(copysets) <= 2 * count);
  add_load(nodes, partitions);
  CHECK(spread(nodes, &Candidate::replicas) <= 6);  // of 60
  CHECK(spread(nodes, &Candidate::leaders) <= 4);   // of 20
}

TEST_CASE("placement: nodes that have a rack each are loaded evenly", "[placement]") {
  const int count = GENERATE(4, 5, 7, 8, 10);
  CAPTURE(count);
  std::vector<Candidate> nodes = in_racks(count, count);
  Placement placement(nodes);
  std::vector<NodeIds> partitions(20 * nodes.size());
  for (NodeIds& one : partitions) one = placement.place(3);
  add_load(nodes, partitions);
  CHECK(spread(nodes, &Candidate::replicas) <= 6);  // of 60
}

TEST_CASE("placement: a node that is down is the last choice and never leads", "[placement]") {
  std::vector<Candidate> nodes = in_racks(3, 0);
  nodes[0].usable = false;
  Placement placement(nodes);
  for (int i = 0; i < 6; ++i) {
    CHECK_FALSE(contains(placement.place(2), 1));
    CHECK(placement.place(3).back() == 1);
  }
  CHECK(placement.extend({2, 3}) == 1);
  CHECK_FALSE(placement.extend({1, 2, 3}));
  NodeIds present{2, 1, 3};
  placement.shrink(present);
  CHECK(present == NodeIds{2, 3});
}

TEST_CASE("placement: a rebalance fills new nodes and keeps the racks", "[placement]") {
  Placement small(in_racks(3, 3));
  std::vector<NodeIds> partitions(60);
  for (NodeIds& one : partitions) one = small.place(3);
  std::vector<Candidate> nodes = in_racks(6, 3);
  add_load(nodes, partitions);
  Placement(nodes).rebalance(partitions);
  add_load(nodes, partitions);
  CHECK(spread(nodes, &Candidate::replicas) == 0);
  CHECK(spread(nodes, &Candidate::leaders) <= 2);
  for (const NodeIds& one : partitions) REQUIRE(racks_of(one, 3) == 3);
  std::vector<NodeIds> again = partitions;
  Placement(nodes).rebalance(again);
  CHECK(again == partitions);
}

TEST_CASE("membership: a move adds, promotes, transfers and only then removes", "[membership]") {
  using enum Step::Kind;
  GroupGoal goal = goal_of({"d", "b", "c"}, "a");
  std::vector members{synced("a"), synced("b"), synced("c")};
  CHECK(next_step(goal, members) == Step{add, "d", false});
  members.push_back(synced("d", false));
  members[3].in_sync = false;
  CHECK(next_step(goal, members) == Step{});
  members[3].in_sync = true;
  CHECK(next_step(goal, members) == Step{set_role, "d", true});
  members[3].votes = true;
  members[1].in_sync = false;
  CHECK(next_step(goal, members) == Step{});
  members[1].in_sync = true;
  CHECK(next_step(goal, members) == Step{transfer, "d"});
  goal.self = "d";
  CHECK_FALSE(is_settled(goal, members));
  CHECK(next_step(goal, members) == Step{remove, "a"});
  members.erase(members.begin());
  CHECK(is_settled(goal, members));
}

TEST_CASE("membership: a silent member is replaced only if its node is up", "[membership]") {
  GroupGoal goal = goal_of({"a", "b", "c"}, "a");
  std::vector members{synced("a"), synced("b"), synced("c")};
  members[1].in_sync = false;
  members[1].last_contact = Millis(500);
  CHECK(next_step(goal, members) == Step{Step::Kind::add, "b", true});
  goal.members[1].alive = false;
  CHECK(next_step(goal, members) == Step{});
  goal.step_down = true;
  CHECK(next_step(goal, members) == Step{Step::Kind::transfer, "c"});
}

TEST_CASE("recovery: only a group without a majority gets a survivor", "[membership]") {
  const auto copy = [](NodeId node, std::uint32_t epoch, std::uint64_t index) {
    return ProbedReplica{
        node, std::to_string(node), {false, true, {"1", "2", "3", "4", "5"}, epoch, index}};
  };
  const ProbedReplica wiped{3, "3"};
  CHECK(choose_survivor({copy(1, 2, 9), copy(2, 3, 7), wiped}) == 2);
  CHECK_FALSE(choose_survivor({copy(1, 2, 9), copy(2, 3, 7), copy(3, 1, 1)}));
  CHECK(choose_survivor({copy(1, 2, 9), copy(2, 2, 7), copy(6, 2, 10)}) == 6);
  CHECK(choose_survivor({wiped}) == -1);
}

}  // namespace varve::cluster
