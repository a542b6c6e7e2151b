// The metadata stops release 0.1 after an upgrade or a restore. tests/integration/upgrade runs it.
#include "cluster/golden_samples.hpp"
#include "cluster/metadata/record_format.hpp"
#include "cluster/node/restore/restore_survey.hpp"
#include "cluster/test_cluster.hpp"
#include "cluster/unfinished_upgrade.hpp"
#include "raft/protocol/envelope.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/file_storage.hpp"

namespace varve::cluster {
namespace {

// That release decodes only version 1 of the record.
bool admits_first_release(TestCluster& nodes, std::int32_t id) {
  ClusterRecord record;
  const auto table = ClusterNode::of(nodes.service(id))->agent().table();
  return decode_record(table->get(put(record).key).value(), record);
}

void replace_by_copy(const std::filesystem::path& directory) {
  const std::filesystem::path original = directory.string() + ".original";
  std::filesystem::rename(directory, original);
  std::filesystem::copy(original, directory, std::filesystem::copy_options::recursive);
}

int count_events(TestCluster& nodes, const std::string& name) {
  int sum = 0;
  for (const std::int32_t id : {1, 2, 3}) sum += nodes.node(id).events->count(name);
  return sum;
}

}  // namespace

TEST_CASE("restore guard: an upgraded cluster stops release 0.1", "[cluster][history]") {
  TestCluster nodes;
  nodes.start();
  CHECK_FALSE(admits_first_release(nodes, 1));
}

TEST_CASE("restore guard: a restore during an upgrade stops release 0.1", "[cluster][history]") {
  const bool is_named = GENERATE(false, true);
  TestCluster nodes;
  nodes.start();
  undo_upgrade(nodes);
  nodes.stop_all();
  for (const std::int32_t id : {1, 2, 3}) {
    if (is_named) nodes.node(id).broker_options.restore_name = "monday";
    if (!is_named) replace_by_copy(nodes.node(id).directory);
  }
  nodes.start({1, 2, 3});
  for (const std::int32_t id : {1, 2, 3}) {
    CHECK_FALSE(admits_first_release(nodes, id));
    CHECK(nodes.node(id).events->count("restore_unguarded") == 0);
  }
  CHECK_FALSE(admits_first_release(nodes, nodes.join()));
}

TEST_CASE("restore guard: a coordinator without a stamp fences once", "[cluster][history]") {
  TestCluster nodes;
  nodes.start();
  undo_upgrade(nodes);
  nodes.stop_all();
  std::vector<std::unique_ptr<StorageLock>> locks;  // so that there is no coordinator yet
  for (const std::int32_t id : {1, 2, 3}) {
    const std::filesystem::path directory = nodes.node(id).directory;
    replace_by_copy(directory);
    locks.push_back(open_file_storage(directory / "_coordinator", false).value()->lock().value());
  }
  nodes.start({1, 2, 3});
  const auto noted = [&] { return count_events(nodes, "restore_noted"); };
  const auto restart = [&] {
    nodes.stop_all();
    locks.clear();
    const int before = noted();
    for (const std::int32_t id : {1, 2, 3})
      std::filesystem::remove_all(nodes.node(id).directory / "_stamp");
    nodes.start({1, 2, 3});
    REQUIRE(
        comes_true([&] { return nodes.service(1).ask(stream::InitProducer{"id"}).status.ok(); }));
    return noted() - before;
  };
  CHECK(restart() > 0);
  CHECK(restart() == 0);
}

TEST_CASE("restore guard: a controller without a stamp asks the others", "[cluster][history]") {
  const bool is_restored = GENERATE(true, false);
  TestCluster nodes;
  nodes.start();
  undo_upgrade(nodes);
  const auto has_coordinator = [&] {
    return nodes.service(3).ask(stream::InitProducer{"id"}).status.ok();
  };
  REQUIRE(comes_true(has_coordinator));
  nodes.stop_all();
  // Node 3 has stopped last, so it lacks no entry and can win the elections.
  for (const std::int32_t id : {1, 2, 3}) {
    if (is_restored) replace_by_copy(nodes.node(id).directory);
    if (id != 3) nodes.node(id).options.election = 5s;
    nodes.node(id).options.balance_delay = 1h;
  }
  std::filesystem::remove_all(nodes.node(3).directory / "_stamp");
  nodes.start({1, 2, 3});
  REQUIRE(comes_true(has_coordinator));
  CHECK(admits_first_release(nodes, 3) == !is_restored);
  CHECK((count_events(nodes, "restore_noted") > 0) == is_restored);
  CHECK(count_events(nodes, "restore_unguarded") == 0);
}

TEST_CASE("restore guard: the controller needs a majority to rule out a restore", "[cluster]") {
  using enum NodeStart::State;
  const auto judge = [](const std::vector<NodeStart::State>& voters, NodeStart::State other) {
    std::vector<NodeStart> nodes{{other, false}};
    for (const NodeStart::State state : voters) nodes.push_back({state, true});
    return judge_start(nodes);
  };
  CHECK(judge({unaware, guarding, silent}, silent) == ClusterStart::restored);
  CHECK(judge({unaware, guarding, first_release}, silent) == ClusterStart::restored);
  CHECK(judge({unaware, unaware, silent}, guarding) == ClusterStart::restored);
  CHECK(judge({unaware, guarding, guarding}, ready) == ClusterStart::running);
  CHECK(judge({unaware, unaware, silent}, silent) == ClusterStart::restarted);
  CHECK(judge({unaware, first_release, first_release}, guarding) == ClusterStart::restarted);
  CHECK(judge({unaware, silent, silent}, unaware) == ClusterStart::unknown);
  CHECK(judge({unaware, guarding, first_release, silent, silent}, silent) == ClusterStart::unknown);
  CHECK(judge({}, unaware) == ClusterStart::unknown);
}

TEST_CASE("restore guard: a restart or one moved node keeps release 0.1", "[cluster][history]") {
  TestCluster nodes;
  nodes.start();
  undo_upgrade(nodes);
  nodes.stop_all();
  nodes.start({1, 2, 3});
  for (const std::int32_t id : {1, 2, 3}) {
    CHECK(nodes.node(id).events->count("restore_unguarded") == 0);
    nodes.stop(id);
    replace_by_copy(nodes.node(id).directory);
    nodes.start({id});
    CHECK(admits_first_release(nodes, id));
    CHECK(nodes.node(id).events->count("restore_unguarded") == 1);
  }
}

TEST_CASE("restore guard: its record and greeting keep their encoding", "[formats]") {
  const auto greeting = raft::encode(raft::Hello{7, "c", "a:1", 0, true});
  check_golden({{"cluster", *put(ClusterRecord{3, 2}).value},
                {"greeting", std::string(text(greeting))},
                {"question", std::string(text(encode_request({{}, message::IsGuarding{}})))},
                {stream::restore_entry().key, *stream::restore_entry().value}},
               "restore_guard_level2.txt");
  Metadata metadata;
  REQUIRE(metadata.apply({put(ClusterRecord{3, 2})}, 1));
  CHECK(metadata.level_min() == 2);
  CHECK_FALSE(metadata.apply({put(ClusterRecord{3, stream::protocol_level_latest + 1})}, 2));
}

}  // namespace varve::cluster
