// Nodes that must not become members.
#include "cluster/test_cluster.hpp"
#include "support/certificates.hpp"

namespace varve::cluster {
namespace {

bool is_refused(TestCluster& nodes, std::int32_t id, std::string_view words) {
  // A quick refusal arrives before open_broker() returns.
  if (const auto opened = nodes.try_open(id); !opened) return fails_with(opened, words);
  const bool refused =
      fails_with(wait_until_ready(nodes[id], patience), words) && status(nodes[id]).failure;
  nodes.stop(id);
  return refused;
}

}  // namespace

TEST_CASE("cluster: bad options leave the directory empty", "[cluster][refusals]") {
  TestCluster nodes(2);
  Options& options = nodes.node(1).options;
  const std::string other = options.peers[1];
  const auto refuses = [&](const Strings& peers, const Strings& join, std::string_view words) {
    options.peers = peers;
    options.join = join;
    return fails_with(nodes.try_open(1), words);
  };
  CHECK(refuses({options.listen, other, other}, {}, "is listed twice"));
  CHECK(refuses({other}, {}, "do not include this node's address"));
  CHECK(refuses({options.listen, "nowhere"}, {}, "must be HOST:PORT"));
  CHECK(refuses({options.listen}, {other}, "not both"));
  CHECK(refuses({}, {}, "belongs to no cluster yet"));
  CHECK(std::filesystem::is_empty(nodes.node(1).directory));

  options.peers = {options.listen, nodes.node(1).port.address("localhost")};
  CHECK(is_refused(nodes, 1, "list each node once"));
  CHECK(std::filesystem::is_empty(nodes.node(1).directory));
}

TEST_CASE("cluster: directories of single nodes and of members are not mixed up",
          "[cluster][refusals]") {
  TestCluster nodes(1);
  nodes.start();
  nodes.stop(1);
  CHECK(
      fails_with(stream::Broker::open(nodes.node(1).directory), "belongs to a node of a cluster"));
  nodes.node(1).options.name = "other";
  CHECK(fails_with(nodes.try_open(1), "belongs to the cluster 'varve'"));
  nodes.node(1).options.name = "varve";
  nodes.start();

  TestCluster::Node& single = nodes.prepare();
  single.options.join = {nodes.node(1).options.listen};
  stream::Broker::open(single.directory).value().create_topic("t").value();
  CHECK(fails_with(nodes.try_open(2), "belongs to a single-node broker"));
  stream::Broker broker = stream::Broker::open(single.directory).value();
  CHECK(broker.topics().value().size() == 1);
  CHECK(status(broker).ready);
  CHECK(fails_with(Admin(broker).describe(), "single node"));
}

TEST_CASE("cluster: a duplicate node is refused", "[cluster][refusals]") {
  TestCluster nodes(2);
  nodes.start();
  nodes.stop(2);
  TestCluster::Node& copy = nodes.prepare();
  std::filesystem::copy(nodes.node(2).directory, copy.directory,
                        std::filesystem::copy_options::recursive);
  nodes.start({2});
  copy.options.join = {nodes.node(1).options.listen};
  CHECK(fails_with(nodes.try_open(3), "not a copy"));
  copy.options.address = nodes.node(2).options.listen;
  CHECK(fails_with(nodes.try_open(3), "another node is running at"));
  nodes.wipe(3);
  CHECK(fails_with(nodes.try_open(3), "another node is running at"));
  CHECK(nodes.admin().describe().value().nodes.size() == 2);
}

TEST_CASE("cluster: a node of another cluster is refused", "[cluster][refusals]") {
  TestCluster nodes(1);
  TestCluster::Node& stranger = nodes.prepare();
  stranger.options.peers = {stranger.options.listen};
  nodes.start();
  nodes.stop(2);
  const std::string seed = nodes.node(1).options.listen;
  stranger.options.peers.clear();
  stranger.options.join = {seed};
  CHECK(is_refused(nodes, 2, "check the addresses"));

  TestCluster::Node& fresh = nodes.prepare();
  fresh.options.peers = {fresh.options.listen, seed};
  CHECK(is_refused(nodes, 3, "which has no node at"));
  fresh.options.peers.clear();
  fresh.options.join = {seed};
  fresh.options.name = "other";
  CHECK(is_refused(nodes, 3, "the cluster 'other'"));
  CHECK(std::filesystem::is_empty(fresh.directory));
  CHECK(nodes.admin().describe().value().nodes.size() == 1);
}

TEST_CASE("cluster: nodes use mutual TLS and refuse a bad certificate", "[cluster][refusals]") {
  const test::Authority authority;
  const Tls good = authority.issue("IP:127.0.0.1");
  TestCluster nodes(2);
  for (const int id : {1, 2}) nodes.node(id).options.tls = good;
  nodes.start();
  const std::string seed = nodes.node(1).options.listen;

  const test::Authority other;
  TestCluster::Node& joining = nodes.prepare();
  joining.options.join = {seed};
  joining.options.tls = other.issue("IP:127.0.0.1");
  CHECK(is_refused(nodes, 3, "certificate"));
  joining.options.tls->authority = good.authority;
  CHECK(is_refused(nodes, 3, seed));
  joining.options.tls = authority.issue("DNS:elsewhere.example");
  CHECK(is_refused(nodes, 3, "does not name 127.0.0.1"));
  CHECK_FALSE(Admin(seed).describe());
  CHECK(Admin(seed, {.tls = good}).describe().value().nodes.size() == 2);

  joining.options.tls = good;
  nodes.start();
  CHECK(status(nodes[3]).id == 3);
}

}  // namespace varve::cluster
