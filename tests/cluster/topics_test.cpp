// Topics, their settings and quorums, and the values that users and ACLs are stored in.
#include "cluster/test_cluster.hpp"

namespace varve::cluster {

TEST_CASE("cluster: compaction keeps a retention that another node has set", "[cluster][topics]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t").value();
  nodes[2].alter_topic("t", {.config = {{"retention.ms", "86400000"}}}).value();
  nodes[3].alter_topic("t", {.compaction = Compaction()}).value();
  CHECK(nodes.service(3).catalog().topic("t")->config.at("cleanup.policy") == "compact,delete");
}

TEST_CASE("cluster: topics change on every node", "[cluster][topics]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t").value();
  CHECK(code_of(nodes[2].create_topic("t")) == stream::Errc::topic_already_exists);
  CHECK(nodes.service(2).catalog().topic("t") != nullptr);
  append_values(nodes[2], "t", numbered(0, 10));

  const auto deleted = nodes.service(3).ask(stream::DeleteRecords{{"t", 0}, 4});
  CHECK(deleted.offset == 4);
  nodes[3].alter_topic("t", {.partitions = 2, .config = {{"retention.ms", "86400000"}}}).value();
  CHECK(nodes.service(3).catalog().topic("t")->partitions.size() == 2);
  CHECK(comes_true(
      [&] { return nodes.service(1).catalog().topic("t")->config.contains("retention.ms"); }));

  nodes.settle();
  const std::int32_t away = nodes.leader("t");
  nodes.stop(away);
  stream::Broker& other = nodes[nodes.any()];
  CHECK(all_values(other, "t") == numbered(4, 10));
  other.remove_topic("t").value();
  other.create_topic("t").value();
  append_values(other, "t", {"new"});

  nodes.start({away});
  nodes.settle();
  CHECK(all_values(nodes[away], "t") == Strings{"new"});
  for (const int id : {1, 2, 3}) CHECK(comes_true([&] { return nodes.folders(id, "t") == 1; }));
}

TEST_CASE("cluster: the write quorum sets the voters", "[cluster][topics]") {
  TestCluster nodes;
  nodes.start();
  const auto voters = [&] {
    const auto partition = nodes.admin().partitions("t").value().at(0);
    return std::count_if(partition.replicas.begin(), partition.replicas.end(),
                         [](const auto& one) { return one.votes && one.in_sync; });
  };
  nodes[1].create_topic("t", {.write_quorum = 1}).value();
  append_values(nodes[1], "t", numbered(0, 5));
  nodes.settle();
  CHECK(voters() == 1);

  nodes[1].alter_topic("t", {.write_quorum = 2}).value();
  CHECK(nodes.admin().partitions("t").value().at(0).write_quorum == 2);
  nodes.settle();
  CHECK(voters() == 3);
  append_values(nodes[1], "t", numbered(5, 10));
  nodes.stop(nodes.leader("t"));
  CHECK(all_values(nodes[nodes.any()], "t") == numbered(0, 10));
}

TEST_CASE("cluster: an impossible topic is refused and nothing changes", "[cluster][topics]") {
  TestCluster nodes(2);
  nodes.start();
  CHECK(
      fails_with(nodes[2].create_topic("t", {.replicas = 3}), "from 1 to 2, the number of active"));
  CHECK(fails_with(nodes[2].create_topic("t", {.config = {{"write.quorum", "3"}}}),
                   "write.quorum is 3"));
  CHECK(code_of(nodes[2].create_topic("a b")) == stream::Errc::invalid_topic);
  CHECK(code_of(nodes[2].create_topic("t", {.partitions = 2'000'000'000})) ==
        stream::Errc::policy_violation);
  CHECK(nodes.service(2).catalog().topics().empty());

  nodes[2].create_topic("t", {.write_quorum = 2}).value();
  const Admin admin(nodes.node(2).options.listen);
  CHECK(fails_with(admin.set_replicas("t", 1), "write.quorum is 2"));
  CHECK(fails_with(admin.reassign("t", 0, {1, 1}), "node 1 is listed twice"));
  CHECK(fails_with(admin.reassign("t", 0, {1, 9}), "there is no node 9"));
  CHECK(code_of(admin.reassign("t", 1, {1, 2})) == stream::Errc::unknown_topic_or_partition);
  CHECK(code_of(admin.cancel_reassignment("t", 0)) == stream::Errc::no_reassignment_in_progress);
  CHECK(fails_with(admin.decommission_node(1), "topic 't' has 2 replicas"));
  CHECK(fails_with(admin.remove_node(1), "node 1 is up"));
  CHECK(code_of(admin.remove_node(7)) == stream::Errc::broker_id_not_registered);
  CHECK(admin.describe().value().moving == 0);
  CHECK(admin.describe().value().nodes.at(0).state == "active");
}

TEST_CASE("cluster: a topic with a thousand partitions works", "[.][many]") {
  TestCluster nodes;
  for (const int id : {1, 2, 3}) {
    nodes.node(id).options.election = Options().election;
    nodes.node(id).options.heartbeat = Options().heartbeat;
  }
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 1000}).value();
  REQUIRE(comes_true(
      [&] {
        std::this_thread::sleep_for(200ms);
        const auto now = nodes.admin().describe().value();
        return now.leaderless + now.under_replicated == 0;
      },
      10min));
  append_values(nodes[2], "t", numbered(0, 100));
  nodes.stop(1);
  CHECK(all_values(nodes[3], "t") == numbered(0, 100));
}

TEST_CASE("cluster: a full disk on one node does not stop the others", "[cluster][topics]") {
  TestCluster nodes;
  std::vector<std::shared_ptr<stream::FaultyVolume>> volumes;
  for (const int id : {1, 2, 3})
    nodes.node(id).volume = volumes.emplace_back(std::make_shared<stream::FaultyVolume>());
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 3}).value();
  nodes.settle();
  const std::int32_t full = nodes.leader(metadata_topic);
  const std::int32_t other = full % 3 + 1;
  stream::FaultyVolume& disk = *volumes[static_cast<std::size_t>(full - 1)];
  disk.keeps_folders = true;  // deleting the reserve would end the shortage
  disk.fill_disk();

  const Strings large(12, std::string(100'000, 'x'));
  for (int i = 0; i < 12; ++i)
    append_values(nodes[other], "t", {large[0].substr(1) + char('a' + i)});
  const auto seen = [&] {
    return Admin(nodes[other]).describe().value().nodes.at(static_cast<std::size_t>(full - 1));
  };
  CHECK(comes_true([&] { return seen().disk_full && seen().leaders == 0; }));
  nodes[other].create_topic("u").value();
  append_values(nodes[other], "u", {"x"});

  disk.keeps_folders = false;
  disk.clear_faults();
  nodes.settle();
  CHECK(comes_true([&] { return !seen().disk_full && seen().leaders > 0; }));
  CHECK(all_values(nodes[full], "t").size() == large.size());
}

}  // namespace varve::cluster
