// Recovery from a lost majority, and the import of a single node.
#include "cluster/test_cluster.hpp"

namespace varve::cluster {
namespace {

void commit_first(stream::Broker& broker, const std::string& topic, std::size_t count) {
  stream::Consumer consumer = broker.consumer({topic}, {.group = "g"}).value();
  next_values(consumer, count);
  consumer.commit().value();
}

Strings next_in_group(stream::Broker& broker, const std::string& topic, std::size_t count) {
  stream::Consumer consumer = broker.consumer({topic}, {.group = "g"}).value();
  return next_values(consumer, count);
}

void append_in_transaction(stream::Broker& broker, const std::string& value, bool commit) {
  stream::Producer producer = broker.producer({.transactional_id = "x"}).value();
  stream::Transaction transaction = producer.begin().value();
  producer.append("t", {.value = bytes(value)}).value();
  (commit ? transaction.commit() : transaction.abort()).value();
}

// Retries while a replica is being opened.
std::vector<PartitionRecovery> recover_all(const Admin& admin, bool dry_run) {
  std::vector<PartitionRecovery> found;
  REQUIRE(comes_true([&] {
    auto result = admin.recover_partitions(dry_run);
    if (result) found = *result;
    return result.has_value();
  }));
  return found;
}

}  // namespace

TEST_CASE("cluster: one survivor of three recovers everything that it has", "[cluster][recovery]") {
  TestCluster nodes;
  nodes.start();
  nodes.join();  // a standby of the metadata, with no other replica
  nodes[1].create_topic("t").value();
  nodes.admin().reassign("t", 0, {1, 2, 3}).value();
  append_values(nodes[1], "t", numbered(0, 10));
  append_in_transaction(nodes[1], "v10", true);
  commit_first(nodes[1], "t", 4);
  nodes.settle();
  nodes.stop(2);
  append_values(nodes[1], "t", numbered(11, 15));  // so that node 1 is sure to have all
  commit_first(nodes[1], "t", 1);
  nodes.wipe(2);
  nodes.wipe(3);
  CHECK(recover(nodes.node(1).directory).error() == Errc::locked);
  nodes.stop(1);

  CHECK(fails_with(recover(nodes.node(2).directory), "not a directory"));
  const MetadataPosition before = metadata_position(nodes.node(1).directory).value();
  recover(nodes.node(1).directory).value();
  CHECK(metadata_position(nodes.node(1).directory).value() > before);
  nodes.start({1});
  const Admin admin(nodes[1]);
  REQUIRE(comes_true([&] { return admin.describe().value().nodes.at(3).alive; }));
  CHECK(nodes.node(4).events->count("metadata_discarded") == 1);
  CHECK(recover_all(admin, false).empty());
  CHECK(comes_true([&] { return fails_with(admin.remove_node(2), "force the removal"); }));
  for (const int lost : {2, 3})
    REQUIRE(comes_true([&] { return admin.remove_node(lost, true).has_value(); }));
  nodes.join();

  CHECK(recover_all(admin, true).size() == 2);
  CHECK(admin.describe().value().leaderless == 2);
  recover_all(admin, false);
  nodes.settle();
  CHECK(nodes.replicas("t").size() == 3);
  append_in_transaction(nodes[4], "v15", true);
  CHECK(next_in_group(nodes[5], "t", 11) == numbered(5, 16));
}

TEST_CASE("cluster: a partition without any copy stays offline until it is recovered",
          "[cluster][recovery]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t", {.replicas = 1}).value();
  nodes.admin().reassign("t", 0, {3}).value();
  append_values(nodes[1], "t", {"lost"});
  nodes.settle();
  const std::int32_t epoch = nodes.admin().partitions("t").value().at(0).leader_epoch;
  nodes.wipe(3);
  nodes.start();
  std::vector<PartitionRecovery> found;
  REQUIRE(comes_true([&] { return !(found = recover_all(nodes.admin(), true)).empty(); }));
  CHECK(found.at(0).topic == "t");
  CHECK(found.at(0).survivor == -1);
  CHECK(nodes.admin().partitions("t").value().at(0).leader == -1);

  recover_all(nodes.admin(), false);
  append_values(nodes[1], "t", {"new"});
  CHECK(all_values(nodes[2], "t") == Strings{"new"});
  CHECK(nodes.admin().partitions("t").value().at(0).leader_epoch > epoch);
}

TEST_CASE("cluster: an imported broker keeps its offsets and grows", "[cluster][import]") {
  TestCluster nodes(1);
  TestCluster::Node& first = nodes.node(1);
  std::string id;
  {
    stream::Broker single = stream::Broker::open(first.directory, first.broker_options).value();
    id = status(single).cluster_id;
    single.create_topic("t", {.config = {{"retention.ms", "86400000"}}}).value();
    single.create_topic("unused", {.partitions = 2}).value();
    append_values(single, "t", numbered(0, 10));
    append_in_transaction(single, "aborted", false);
    commit_first(single, "t", 4);
    REQUIRE(stream::wait_for<stream::Status>([&](const auto& done) {
              single.service()->catalog().write_values("auth", {{"user", "secret"}}, done);
            }).ok());
    CHECK(import_broker(first.directory, first.options).error() == Errc::locked);
  }
  std::filesystem::create_directories(first.directory / "_import/left-by-a-crash");
  import_broker(first.directory, first.options).value();
  CHECK_FALSE(std::filesystem::exists(first.directory / "left-by-a-crash"));
  CHECK(fails_with(import_broker(first.directory, first.options), "already belongs"));
  CHECK_FALSE(stream::Broker::open(first.directory));

  first.options.peers.clear();
  nodes.start();
  CHECK(status(nodes[1]).cluster_id == id);
  nodes.join();
  nodes.join();
  for (const char* topic : {"t", "unused"})
    REQUIRE(comes_true([&] { return nodes.replicas(topic).size() == 3; }));
  CHECK(nodes[2].producer().value().append("t", {.value = bytes("v10")}).value().offset ==
        Offset{12});
  for (const auto topic : {metadata_topic, coordinator_topic})
    REQUIRE(comes_true([&] { return nodes.replicas(topic).size() == 3; }));
  nodes.settle();
  nodes.stop(1);
  CHECK(next_in_group(nodes[3], "t", 7) == numbered(4, 11));
  CHECK(nodes.service(3).catalog().value("auth", "user") == "secret");
  CHECK(nodes.service(3).catalog().topic("t")->config.at("retention.ms") == "86400000");
  append_values(nodes[3], "unused", {"x"});
}

TEST_CASE("cluster: a failed import leaves the broker as it was", "[cluster][import]") {
  TestCluster nodes(1);
  TestCluster::Node& first = nodes.node(1);
  {
    stream::Broker single = stream::Broker::open(first.directory).value();
    append_values(single, "a", {"x"});
    append_values(single, "b", {"y"});
  }
  for (const auto& entry : std::filesystem::directory_iterator(first.directory))
    if (entry.path().filename().string().starts_with("b-")) std::filesystem::remove_all(entry);
  CHECK(fails_with(import_broker(first.directory, first.options), "is missing"));
  CHECK_FALSE(std::filesystem::exists(first.directory / "_import"));
  stream::Broker single = stream::Broker::open(first.directory).value();
  CHECK(all_values(single, "a") == Strings{"x"});
}

}  // namespace varve::cluster
