#include "cluster/planning/common_level.hpp"
#include "cluster/unfinished_upgrade.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/cluster/restore.hpp"
#include "varve/stream/backup.hpp"
#include "varve/version.hpp"

namespace varve::cluster {
namespace {

constexpr std::uint32_t previous_level = stream::protocol_level_floor;

// Leaves three running nodes at the previous level, and a fourth that is down.
void hold_upgrade(TestCluster& nodes, std::int32_t holder) {
  nodes.node(holder).options.auto_upgrade = false;
  nodes.start();
  REQUIRE(nodes.admin().versions().value().protocol_level == stream::protocol_level_latest);
  undo_upgrade(nodes, previous_level);
}

bool reports_held_upgrade(TestCluster& nodes, std::int32_t id) {
  return std::ranges::count(stream::known_findings(nodes.service(id)), "upgrade-held",
                            &stream::Finding::check) == 1;
}

std::uint32_t level_in_use(TestCluster& nodes) {
  return nodes.admin().versions().value().protocol_level;
}

}  // namespace

TEST_CASE("upgrade: the common level names the node that keeps it low", "[upgrade]") {
  CommonLevel common;
  common.add("a:1", NodeRelease{"9.0.0", stream::protocol_level_latest + 1, false});
  CHECK((common.level == stream::protocol_level_latest && common.obstacle.ok()));
  common.add("b:1", release_in({{}, {"0.5.0", 4, false}}));
  CHECK((common.level == 4 && common.is_held));
  CHECK(common.obstacle.message == "the node at b:1 runs varve 0.5.0; upgrade it first");
  common.add("c:1", release_in({{stream::Errc::request_timed_out}}));
  common.add("d:1", release_in({{stream::Errc::invalid_request}}));
  CHECK(common.level == 0);
  CHECK(common.obstacle.message.starts_with("the node at c:1 does not respond"));
}

TEST_CASE("upgrade: one node holds the level until the operator raises it", "[upgrade]") {
  TestCluster nodes;
  hold_upgrade(nodes, 2);
  CHECK(fails_with(nodes.admin().finish_upgrade(), nodes.node(4).options.listen));
  nodes.start();
  for (const std::int32_t id : {1, 2, 3}) {  // so that several are the controller
    nodes.stop(id);
    nodes.start();
    nodes.settle();
  }
  REQUIRE(comes_true([&] { return reports_held_upgrade(nodes, 3); }));
  REQUIRE(comes_true([&] {
    return std::ranges::count(nodes.admin().versions().value().nodes, VARVE_VERSION_STRING,
                              &NodeVersion::version) == 4;
  }));
  CHECK_FALSE(nodes.admin().versions().value().nodes.at(1).auto_upgrade);
  CHECK(level_in_use(nodes) == previous_level);

  CHECK(nodes.admin().finish_upgrade().value() == stream::protocol_level_latest);
  CHECK(level_in_use(nodes) == stream::protocol_level_latest);
  CHECK(comes_true([&] { return !reports_held_upgrade(nodes, 3); }));
  nodes.stop(4);
  CHECK(nodes.admin().finish_upgrade().value() == stream::protocol_level_latest);
  int upgrades = 0;
  for (const std::int32_t id : {1, 2, 3, 4})
    upgrades += nodes.node(id).events->count("cluster_upgraded");
  CHECK(upgrades == 1);
}

TEST_CASE("upgrade: a new cluster is not held by a node that has missed its founding",
          "[upgrade]") {
  TestCluster nodes;
  for (const std::int32_t id : {1, 2, 3}) {
    nodes.node(id).options.auto_upgrade = false;
    nodes.open(id);
  }
  // The node with the lowest address chooses the founders.
  const auto address = [&](std::int32_t id) { return nodes.node(id).options.listen; };
  const std::int32_t absent = address(1) < address(2) ? 2 : 1;
  REQUIRE(comes_true([&] {
    return std::ranges::any_of(Ids{1, 2, 3},
                               [&](std::int32_t id) { return status(nodes[id]).id >= 0; });
  }));
  nodes.stop(absent);
  nodes.start({3 - absent, 3});
  nodes.start();
  CHECK(comes_true([&] { return level_in_use(nodes) == stream::protocol_level_latest; }));
}

TEST_CASE("upgrade: an imported broker is a new cluster", "[upgrade]") {
  TestCluster nodes(1);
  TestCluster::Node& only = nodes.node(1);
  stream::Broker::open(only.directory).value().close().value();
  only.options.auto_upgrade = false;
  import_broker(only.directory, only.options).value();
  nodes.start();
  CHECK(comes_true([&] { return level_in_use(nodes) == stream::protocol_level_latest; }));
}

TEST_CASE("upgrade: a backup is restored at its level", "[upgrade]") {
  const test::TempDir root;
  {
    TestCluster nodes;
    hold_upgrade(nodes, 2);
    const auto channel = [&](const std::string& request) {
      return stream::answer_backup(nodes[1], request);
    };
    stream::backup_through(channel, root.path() / "backup", {.include_archived = false}).value();
  }
  TestCluster restored(1);
  TestCluster::Node& only = restored.node(1);
  restore_cluster(root.path() / "backup", only.directory, only.options).value();
  only.options.auto_upgrade = false;
  restored.start();
  CHECK(comes_true([&] { return reports_held_upgrade(restored, 1); }));
  CHECK(level_in_use(restored) == previous_level);
  restored.stop(1);
  only.options.auto_upgrade = true;
  restored.start();
  CHECK(comes_true([&] { return level_in_use(restored) == stream::protocol_level_latest; }));
}

TEST_CASE("upgrade: the level rises once no node holds it", "[upgrade]") {
  TestCluster nodes;
  hold_upgrade(nodes, 2);
  nodes.start();
  nodes.stop(2);
  nodes.node(2).options.auto_upgrade = true;
  nodes.start();
  CHECK(comes_true([&] { return level_in_use(nodes) == stream::protocol_level_latest; }));
}

}  // namespace varve::cluster
