// Producers, consumers and transactions in the broker's process, at any node.
#include "stream/event_loop_suite.hpp"
#include "test_cluster.hpp"

namespace varve::cluster {
namespace {

std::int32_t other_than(std::int32_t node) { return node % 3 + 1; }

void start_without_handover(TestCluster& nodes) {
  for (std::int32_t id = 1; id <= 3; ++id) nodes.node(id).options.handover_timeout = 0ms;
  nodes.start();
}

TEST_CASE("cluster clients: presets choose the quorums that a topic describes", "[cluster]") {
  using stream::Quorum;
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("a").value();
  nodes[2].create_topic("b", {.quorum = Quorum::write_optimized}).value();
  nodes[3].create_topic("c", {.replicas = 2, .quorum = Quorum::read_optimized}).value();
  CHECK(code_of(nodes[1].create_topic("d", {.replicas = 4})) ==
        stream::Errc::invalid_replication_factor);
  CHECK(code_of(nodes[1].create_topic("d", {.write_quorum = 4})) == stream::Errc::invalid_config);
  CHECK(code_of(nodes[1].create_topic("d", {.quorum = Quorum::read_optimized,
                                            .write_quorum = 1})) == stream::Errc::invalid_config);
  CHECK(code_of(nodes[3].alter_topic("c", {.replicas = 3})) ==
        stream::Errc::invalid_replication_factor);
  nodes.settle();

  Strings quorums;
  const auto topics = nodes[3].topics().value();
  for (const stream::TopicInfo& topic : topics) {
    const stream::TopicReplication& is = topic.replication;
    quorums.push_back(fmt::format("{}/{}/{}", is.replicas, is.write_quorum, is.read_quorum));
    CHECK(is.partitions.at(0).leader.has_value());
    CHECK(is.partitions.at(0).replicas.size() == is.replicas);
  }
  CHECK(quorums == Strings{"3/2/2", "3/1/3", "2/2/1"});
}

TEST_CASE("cluster clients: an event loop works at any node", "[cluster]") {
  TestCluster nodes;
  nodes.start();
  nodes[1].create_topic("t").value();
  nodes.settle();
  const std::int32_t leader = nodes.leader("t");
  stream::check_event_loop_clients(nodes[GENERATE(true, false) ? leader : other_than(leader)]);
}

TEST_CASE("cluster clients: calls keep their order, and handlers may own clients", "[cluster]") {
  TestCluster nodes;
  nodes.start();
  for (const char* topic : {"t", "u"}) nodes[1].create_topic(topic).value();
  nodes.settle();
  const bool at_leader = GENERATE(true, false);
  const auto node_for = [&](const char* topic) {
    return at_leader ? nodes.leader(topic) : other_than(nodes.leader(topic));
  };
  stream::check_producer_order(nodes[node_for("t")], "t");
  stream::check_handler_owns_clients(nodes[node_for("u")], "u");
}

TEST_CASE("cluster clients: records in flight survive their leader once and in order",
          "[cluster]") {
  TestCluster nodes;
  start_without_handover(nodes);
  nodes[1].create_topic("t").value();
  nodes.settle();
  const std::int32_t leader = nodes.leader("t");
  stream::Broker& broker = nodes[other_than(leader)];
  stream::Producer producer = broker.producer({.batch_bytes = 64}).value();
  stream::Consumer consumer = broker.consumer({"t"}).value();
  producer.append("t", {.value = bytes("first")}).value();

  const Strings values = numbered(0, 600);
  for (const std::string& value : values) {
    producer.send("t", {.value = bytes(value)}).value();
    if (value == "v400") nodes.stop(leader);
  }
  producer.flush().value();
  CHECK(producer.append("t", {.value = bytes("last")}).value().offset == Offset{601});
  CHECK(next_values(consumer, 1) == Strings{"first"});
  Strings read;
  while (read.size() < values.size()) read.push_back(next_values(consumer, 1)[0]);
  CHECK(read == values);
}

TEST_CASE("cluster clients: a group and its transaction continue at a new coordinator",
          "[cluster]") {
  TestCluster nodes;
  start_without_handover(nodes);
  for (const char* topic : {"in", "out"}) nodes[1].create_topic(topic, {.partitions = 3}).value();
  nodes.settle();
  const std::int32_t coordinator = nodes.leader(coordinator_topic);
  stream::Broker& broker = nodes[other_than(coordinator)];
  append_values(broker, "in", numbered(0, 20));
  stream::Consumer consumer =
      broker.consumer({"in"}, {.group = "g", .session_timeout = 5min}).value();
  stream::Producer producer = broker.producer({.transactional_id = "copy"}).value();
  {
    stream::Transaction aborted = producer.begin().value();
    producer.append("out", {.value = bytes("aborted")}).value();
  }

  stream::Transaction transaction = producer.begin().value();
  const auto copy = [&] {
    for (const std::string& value : next_values(consumer, 10))
      producer.append("out", {bytes(value), bytes(value)}).value();
  };
  copy();
  const Strings members = broker.groups().value().at(0).members;
  nodes.stop(coordinator);
  copy();
  transaction.commit(consumer).value();

  stream::Consumer output =
      broker.consumer({"out"}, {.isolation = stream::Isolation::read_committed}).value();
  CHECK(next_values(output, 20) == numbered(0, 20));
  const stream::GroupInfo group = broker.groups().value().at(0);
  CHECK(group.members == members);
  std::uint64_t committed = 0;
  for (const stream::GroupPosition& one : group.positions) committed += one.committed.offset.value;
  CHECK(committed == 20);
}

}  // namespace
}  // namespace varve::cluster
