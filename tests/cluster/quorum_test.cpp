// A write quorum that the user has set is never lowered, and each refusal has a way out.
#include "cluster/test_cluster.hpp"
#include "stream/health/diagnosis.hpp"
#include "varve/stream/backup.hpp"

namespace varve::cluster {
namespace {

// The topic "t" on one broker. Writes are not routed, because a router would retry their refusals.
struct QuorumClient final : stream::ServiceCalls {
  explicit QuorumClient(stream::Broker& served_by) : broker(served_by) {}
  stream::Service& service() override { return broker.service()->direct(); }

  void create_on(const Ids& nodes) {
    const stream::CreateTopicRequest request{.name = "t", .assignments = {nodes}};
    call<stream::TopicResult>(&stream::Catalog::create_topic, request).status.result().value();
  }
  Result<void> set(const std::string& name, int quorum) {
    return broker.alter_topic("t", {.config = {{name, std::to_string(quorum)}}});
  }
  std::string quorums() const {
    const stream::TopicReplication is = broker.topics().value().at(0).replication;
    return fmt::format("{}/{}/{}", is.replicas, is.write_quorum, is.read_quorum);
  }
  bool takes_writes() {
    return comes_true([&] { return produce(stream::batch_of({"taken"})).status.ok(); });
  }
  // The message of the refusal. No write before it may be acknowledged.
  std::string refusal() {
    stream::Status status;
    REQUIRE(comes_true([&] {
      status = produce(stream::batch_of({"refused"})).status;
      return status.ok() || (status.code == stream::Errc::not_enough_replicas &&
                             status.message.find("min.insync.replicas") != std::string::npos);
    }));
    REQUIRE_FALSE(status.ok());
    return status.message;
  }
  // Of the finding no-write-quorum; empty if there is none.
  std::string remedy() {
    for (const stream::Finding& one : stream::known_findings(service()))
      if (one.check == "no-write-quorum") return one.remedy;
    return {};
  }

  // For a topic with one replica.
  void check_refuses_until_lowered(const std::string& setting) {
    CHECK_THAT(refusal(), Catch::Contains("quorum of 2 exceeds") && Catch::Contains("to 1"));
    CHECK_THAT(remedy(), Catch::Contains("min.insync.replicas to 1"));
    CHECK(quorums() == "1/2/1");
    CHECK(all_values(broker, "t") == Strings{"old"});
    broker.alter_topic("t", {.config = {{"retention.ms", "86400000"}}}).value();
    CHECK(code_of(set(setting, 3)) == stream::Errc::invalid_config);
    set(setting, 1).value();
    CHECK(takes_writes());
    CHECK(comes_true([&] { return remedy().empty(); }));
  }

  stream::Broker& broker;
};

TEST_CASE("quorum: only a default follows a topic that gains replicas", "[cluster]") {
  const std::string setting = GENERATE("write.quorum", "min.insync.replicas");
  const bool lowers = GENERATE(false, true);
  CAPTURE(setting, lowers);
  TestCluster nodes;
  nodes.start();
  QuorumClient client(nodes[1]);
  client.create_on({1});
  nodes.stop(3);
  nodes.admin().reassign("t", 0, {1, 3}).value();
  CHECK(client.takes_writes());
  CHECK(client.quorums() == "2/1/2");

  QuorumClient(nodes[2]).set(setting, 2).value();
  CHECK(client.quorums() == "2/2/1");
  CHECK_THAT(client.refusal(), Catch::Contains("wait until new ones have caught up"));
  CHECK_THAT(client.remedy(), Catch::Contains("wait or lower"));
  CHECK(fails_with(nodes.admin().cancel_reassignment("t", 0), setting + " is 2"));
  CHECK(fails_with(nodes.admin().set_replicas("t", 1), setting + " is 2"));

  if (lowers) {
    client.set(setting, 1).value();
  } else {
    nodes.start({3});
    nodes.settle();
  }
  CHECK(client.takes_writes());
}

TEST_CASE("quorum: raising it succeeds only when every possible leader knows", "[cluster]") {
  TestCluster nodes;
  nodes.node(1).options.request_timeout = 5s;
  nodes.start();
  QuorumClient client(nodes[1]);
  client.create_on({1, 2, 3});
  nodes.settle();
  nodes.stop(3);
  client.set("min.insync.replicas", 2).value();  // every commit has two copies
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(fails_with(client.set("min.insync.replicas", 3), "stored, but node 3 has not confirmed"));
  CHECK_THAT(client.refusal(), Catch::Contains("fewer than 3 replicas"));
  client.set("min.insync.replicas", 2).value();
  CHECK(client.takes_writes());
  nodes.start({3});
  client.set("min.insync.replicas", 3).value();
  CHECK(client.takes_writes());
}

// So does a leader whose controller is of a release that assigns less.
TEST_CASE("quorum: a leader keeps to a default that its controller lacks", "[cluster]") {
  const std::string setting = GENERATE("write.quorum", "min.insync.replicas");
  TestCluster nodes;
  nodes.start();
  nodes.settle();
  const std::int32_t leader = nodes.admin().describe().value().controller % 3 + 1;
  QuorumClient(nodes[leader]).create_on({leader});
  append_values(nodes[leader], "t", {"old"});
  nodes.stop(leader);
  nodes.node(leader).broker_options.topic_defaults[setting] = "2";
  nodes.start({leader});
  QuorumClient client(nodes[leader]);
  CHECK_THAT(client.refusal(), Catch::Contains("quorum of 2 exceeds"));
  CHECK(Admin(nodes[leader]).partitions("t").value().at(0).write_quorum == 2);
  CHECK(all_values(nodes[leader], "t") == Strings{"old"});
  nodes.admin().set_replicas("t", 2).value();
  CHECK(client.takes_writes());
}

TEST_CASE("quorum: a single broker does not start with a default that it cannot meet") {
  const std::string setting = GENERATE("write.quorum", "min.insync.replicas");
  const test::TempDir directory;
  CHECK(fails_with(stream::Broker::open(directory.path(), {.topic_defaults = {{setting, "2"}}}),
                   setting + " is 2; it must be 1"));
}

TEST_CASE("quorum: a cluster's backup takes no writes with one copy", "[cluster]") {
  const std::string setting = GENERATE("write.quorum", "min.insync.replicas");
  const bool imports = GENERATE(false, true);
  CAPTURE(setting, imports);
  const test::TempDir root;
  TestCluster source;
  source.start();
  source[1].create_topic("t", {.config = {{setting, "2"}}}).value();
  append_values(source[1], "t", {"old"});
  const auto channel = [&](const std::string& request) {
    return stream::answer_backup(source[1], request);
  };
  stream::backup_through(channel, root.path() / "backup", {}).value();
  source.stop_all();

  TestCluster restored(1);
  TestCluster::Node& only = restored.node(1);
  stream::restore_broker(root.path() / "backup", only.directory).value();
  if (imports) {
    import_broker(only.directory, only.options).value();
    restored.start();
  } else {
    only.broker.emplace(stream::Broker::open(only.directory).value());
  }
  QuorumClient(restored[1]).check_refuses_until_lowered(setting);
}

}  // namespace
}  // namespace varve::cluster
