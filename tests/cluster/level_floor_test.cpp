// Stored clusters below the floor's protocol level, and running nodes of earlier releases.
#include "cluster/golden_samples.hpp"
#include "cluster/metadata/record_format.hpp"
#include "cluster/unfinished_upgrade.hpp"
#include "raft/protocol/envelope.hpp"
#include "stream/transaction/restores.hpp"

namespace varve::cluster {
namespace {

// Stands in for a ready node of the release with that level, in a cluster at `cluster_level`.
class EarlierNode {
 public:
  EarlierNode(const std::string& address, std::uint32_t level, std::uint32_t cluster_level)
      : node_(raft::Node::start({.listen = address}).value()),
        level_(level),
        cluster_level_(cluster_level) {
    raft::NodeControl(node_).serve([this](const std::string&, const stream::Buffer& request,
                                          const raft::Reply& reply) { reply(answer(request)); });
  }
  EarlierNode(const EarlierNode&) = delete;
  EarlierNode& operator=(const EarlierNode&) = delete;
  ~EarlierNode() { raft::NodeControl(node_).serve(nullptr); }

  void finish_upgrade() { cluster_level_ = level_; }
  int other_requests() const { return other_requests_; }  // than for a greeting or a level

 private:
  stream::Buffer answer(const stream::Buffer& request) {
    const auto envelope = decode_request(request);
    const Message asked = envelope ? envelope->message : message::Describe{};
    if (asked.holds<message::Hello>()) {
      return encode_response(Response<Greeting>{
          {}, {.address = node_.address(), .boot = 1, .cluster = {1}, .ready = true}});
    }
    if (!asked.holds<message::AskVersion, message::ListVersions>()) {
      ++other_requests_;
    } else if (level_ >= 4) {  // earlier nodes do not know these questions
      return asked.holds<message::AskVersion>()
                 ? encode_response(
                       Response<NodeRelease>{{}, {level_ == 4 ? "0.5.0" : "0.6.0", level_}})
                 : encode_response(Response<ClusterVersions>{{}, {cluster_level_}});
    }
    return encode_refusal({stream::Errc::invalid_request});
  }

  const raft::Node node_;
  const std::uint32_t level_;
  std::atomic<std::uint32_t> cluster_level_;
  std::atomic<int> other_requests_{0};
};

void write_metadata(TestCluster& nodes, const Changes& changes) {
  REQUIRE(comes_true([&] {
    const auto table =
        ClusterNode::of(nodes.service(nodes.leader(metadata_topic)))->agent().table();
    const auto leadership = table->leadership();
    return leadership && stream::wait_for<Status>([&](const auto& done) {
                           table->write(*leadership, changes, done);
                         }).ok();
  }));
}

// Leaves three stopped voters with the topic "t", and a fourth node that never returns.
void store_old_cluster(TestCluster& nodes, std::uint32_t level) {
  nodes.start();
  nodes[1].create_topic("t", {.partitions = 1}).value();
  append_values(nodes[1], "t", numbered(0, 3));
  undo_upgrade(nodes, level);
  nodes.stop_all();
}

bool waits_for(TestCluster& nodes, std::int32_t id, const std::string& words) {
  return comes_true([&] { return status(nodes[id]).waiting_for.find(words) != std::string::npos; });
}

}  // namespace

TEST_CASE("floor: a majority raises a stored cluster to it, even if that is held", "[upgrade]") {
  TestCluster nodes;
  store_old_cluster(nodes, GENERATE(1u, 3u, 4u));
  for (const std::int32_t id : {1, 2}) nodes.node(id).options.auto_upgrade = false;
  nodes.open(1);
  CHECK(waits_for(nodes, 1, "a majority of its metadata voters must run this release; start"));
  nodes.start({1, 2});
  CHECK(all_values(nodes[1], "t") == numbered(0, 3));
  // Only the minimum level of store_level() has kept the controller from raising it.
  write_metadata(nodes, {put(ClusterRecord{nodes.size() + 1})});
  CHECK(comes_true([&] {
    return nodes.admin().versions().value().protocol_level == stream::protocol_level_floor;
  }));
  nodes.start({3});
}

TEST_CASE("floor: a node waits beside a running cluster that is below it", "[upgrade]") {
  TestCluster nodes;
  store_old_cluster(nodes, 4);
  const std::string address = nodes.node(3).options.listen;
  std::optional<EarlierNode> earlier(std::in_place, address, GENERATE(3u, 4u, 5u), 4);
  for (const std::int32_t id : {1, 2}) nodes.open(id);
  for (const std::int32_t id : {1, 2}) {
    CHECK(waits_for(nodes, id, address + " runs an earlier release"));
    CHECK(waits_for(nodes, id, "'varve node finish-upgrade'"));
    CHECK_FALSE(ClusterNode::of(nodes.service(id))->agent().table());
  }
  CHECK(earlier->other_requests() == 0);
  earlier.reset();
  nodes.start({1, 2, 3});
  CHECK(all_values(nodes[3], "t") == numbered(0, 3));
}

TEST_CASE("floor: a node that has missed the raise passes once another reports it", "[upgrade]") {
  TestCluster nodes;
  store_old_cluster(nodes, 4);
  EarlierNode earlier(nodes.node(3).options.listen, 5, 4);
  nodes.open(1);
  CHECK(waits_for(nodes, 1, "runs an earlier release"));
  earlier.finish_upgrade();
  CHECK(comes_true([&] { return ClusterNode::of(nodes.service(1))->agent().table() != nullptr; }));
}

TEST_CASE("floor: a new node does not join a cluster that is below it", "[upgrade]") {
  TestCluster nodes(1);
  const std::string address = nodes.node(1).options.listen;
  EarlierNode earlier(address, 5, 4);
  nodes.prepare().options.join = {address};
  nodes.open(2);
  CHECK(waits_for(nodes, 2, address + " runs an earlier release"));
  CHECK(earlier.other_requests() == 0);
  earlier.finish_upgrade();
  CHECK(comes_true([&] { return earlier.other_requests() > 0; }));
}

TEST_CASE("floor: a restore that the metadata notes fences the producers once", "[upgrade]") {
  TestCluster nodes;
  nodes.start();
  write_metadata(nodes, {stream::restore_entry()});
  const auto notes_after_restart = [&] {
    nodes.stop_all();
    nodes.start();
    REQUIRE(
        comes_true([&] { return nodes.service(1).ask(stream::InitProducer{"id"}).status.ok(); }));
    int sum = 0;
    for (const std::int32_t id : {1, 2, 3}) sum += nodes.node(id).events->count("restore_noted");
    return sum;
  };
  const int first = notes_after_restart();
  CHECK(first > 0);
  CHECK(notes_after_restart() == first);
}

TEST_CASE("floor: the minimum level and a greeting with the site 0 are still read", "[formats]") {
  const std::string greeting =
      std::string(text(raft::encode(raft::Hello{7, "c", "a:1"}))) + std::string(8, '\0');
  check_golden({{"cluster", *put(ClusterRecord{3, 2}).value},
                {"greeting", greeting},
                {"question", std::string(text(encode_request({{}, message::IsGuarding{}})))},
                {stream::restore_entry().key, *stream::restore_entry().value}},
               "restore_guard_level2.txt");
  CHECK(raft::decode_whole<raft::Hello>(bytes(greeting)).has_value());
  Metadata metadata;
  REQUIRE(metadata.apply({put(ClusterRecord{3, 2})}, 1));
  CHECK(metadata.level_min() == 2);
  CHECK_FALSE(metadata.apply({put(ClusterRecord{3, stream::protocol_level_latest + 1})}, 2));
}

}  // namespace varve::cluster
