// A cluster that begins with one node.
#include "cluster/metadata/metadata.hpp"
#include "cluster/test_cluster.hpp"
#include "stream/health/diagnosis.hpp"
#include "stream/topic/broker_settings.hpp"
#include "varve/cluster/restore.hpp"
#include "varve/stream/backup.hpp"

namespace varve::cluster {
namespace {

void await_copies(TestCluster& nodes, const char* topic, std::size_t copies) {
  REQUIRE(comes_true([&] {
    const auto all = nodes.admin().partitions(topic);
    return all && std::ranges::all_of(*all, [&](const auto& one) {
             return one.replicas.size() == copies && !one.moving;
           });
  }));
}

void back_up_first_node(TestCluster& nodes, const std::filesystem::path& to) {
  const auto channel = [&](const std::string& request) {
    return stream::answer_backup(nodes[1], request);
  };
  stream::backup_through(channel, to, {}).value();
}

TEST_CASE("growth: only a topic with the default replicas follows its cluster", "[cluster]") {
  TestCluster nodes(1);
  nodes.start();
  nodes[1].create_topic("default", {.partitions = 2}).value();
  nodes[1].create_topic("chosen", {.replicas = 1}).value();
  for (const char* topic : {"on-first-use", "confirmed", "lowered"})
    append_values(nodes[1], topic, {"early"});
  nodes.admin().set_replicas("confirmed", 1).value();
  nodes.stop(1);
  nodes.start();

  nodes.join();
  await_copies(nodes, "lowered", 2);
  nodes.admin().reassign("lowered", 0, {2}).value();
  append_values(nodes[1], "on-two", {"early"});
  nodes.join();
  nodes.join();
  for (const char* topic : {"default", "on-first-use", "on-two"}) await_copies(nodes, topic, 3);
  nodes.settle();
  for (const char* topic : {"chosen", "confirmed", "lowered"}) await_copies(nodes, topic, 1);

  nodes.wipe(1);
  append_values(nodes[2], "on-first-use", {"late"});
  CHECK(all_values(nodes[2], "on-first-use") == Strings{"early", "late"});
}

TEST_CASE("growth: a restored topic goes on growing", "[cluster]") {
  const test::TempDir backups;
  TestCluster nodes(1);
  nodes.start();
  nodes[1].create_topic("chosen", {.replicas = 1}).value();
  append_values(nodes[1], "default", {"early"});
  back_up_first_node(nodes, backups.path() / "b");

  TestCluster restored(1);
  restore_cluster(backups.path() / "b", restored.node(1).directory, restored.node(1).options)
      .value();
  restored.start();
  restored.join();
  restored.join();
  await_copies(restored, "default", 3);
  await_copies(restored, "chosen", 1);
}

TEST_CASE("growth: a restored topic regains its replicas in spite of a throttle", "[cluster]") {
  const test::TempDir backups;
  TestCluster nodes;
  nodes.start();
  nodes[1]
      .create_topic("t", {.config = {{"follower.replication.throttled.replicas", "*"}}})
      .value();
  append_values(nodes[1], "t", Strings(8, std::string(250'000, '.')));
  const stream::ConfigChange rate{std::string(stream::follower_rate_setting), stream::ConfigOp::set,
                                  "1024"};
  REQUIRE(stream::wait_for<Status>([&](const auto& done) {
            stream::alter_broker_settings(nodes.service(1).catalog(), stream::every_node,
                                          {.changes = {rate}}, done);
          }).ok());
  back_up_first_node(nodes, backups.path() / "b");
  nodes.stop_all();

  TestCluster restored(1);
  restore_cluster(backups.path() / "b", restored.node(1).directory, restored.node(1).options)
      .value();
  restored.start();
  restored.join();
  restored.join();
  await_copies(restored, "t", 3);
  append_values(restored[1], "t", {"new"});
}

TEST_CASE("growth: too few nodes for the default quorum are a finding", "[cluster]") {
  TestCluster nodes(1);
  nodes.node(1).broker_options.topic_defaults = {{"min.insync.replicas", "2"}};
  nodes.start();
  const auto is_reported = [&] {
    return std::ranges::any_of(stream::known_findings(nodes.service(1)), [](const auto& one) {
      return one.check == "no-write-quorum" && one.cause.starts_with("no topic can be created");
    });
  };
  CHECK(!nodes[1].create_topic("t"));
  CHECK(is_reported());
  nodes.join();
  CHECK(comes_true([&] { return !is_reported(); }));
  CHECK(nodes[1].create_topic("t"));
}

TEST_CASE("growth: a cluster is founded only in a directory that nobody owns", "[cluster]") {
  TestCluster nodes(1);
  const TestCluster::Node& first = nodes.node(1);
  CHECK(fails_with(init_cluster(first.directory, {.listen = "0.0.0.0:7401"}), "cannot connect"));
  CHECK(!std::filesystem::exists(first.directory));
  stream::Broker::open(first.directory).value().close().value();
  CHECK(fails_with(init_cluster(first.directory, first.options), "varve node import"));
  nodes.wipe(1);

  // It may have waited there before.
  open_broker(first.directory, {}, first.options).value().close().value();
  init_cluster(first.directory, first.options).value();
  CHECK(fails_with(init_cluster(first.directory, first.options), "already belongs"));
  nodes.start();
  CHECK(fails_with(init_cluster(first.directory, first.options), "already belongs"));
}

TEST_CASE("growth: the mark of a growing topic keeps its encoding", "[formats]") {
  const KeyValue entry = growing_entry({1});
  CHECK(entry.key == "growing/AQAAAAAAAAAAAAAAAAAAAA");
  CHECK(entry.value == "\x01");
}

}  // namespace
}  // namespace varve::cluster
