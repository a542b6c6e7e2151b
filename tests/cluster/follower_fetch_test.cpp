// Consumers that name their rack. Each node is in the rack that has its number as the name.
#include "cluster/test_cluster.hpp"
#include "stream/transactional_client.hpp"

namespace varve::stream {
namespace {

struct Racks final : ServiceCalls {
  explicit Racks(TopicConfig config = {}) {
    for (std::int32_t id = 1; id <= 3; ++id) {
      nodes.node(id).options.rack = std::to_string(id);
      nodes.node(id).options.balance_leaders = false;
      nodes.node(id).options.handover_timeout = 0ms;
      nodes.node(id).options.election = 1s;  // the tests need one leader throughout
    }
    nodes.start();
    nodes[1].create_topic("t", {.config = std::move(config), .replicas = 3}).value();
    nodes.settle();
    leader = nodes.leader("t");
    follower = leader % 3 + 1;
  }
  Service& service() override { return nodes.service(leader); }

  // That of a new connection to `node`.
  FetchRequest request(std::int32_t node, std::int32_t rack, std::int64_t offset) {
    return {.partitions = {{{"t", 0}, offset}},
            .isolation = Isolation::read_committed,
            .selector = nodes.service(node).direct().open_replica_selector(std::to_string(rack))};
  }
  FetchedPartition run(std::int32_t node, const FetchRequest& sent) {
    return wait_for<FetchResult>(
               [&](const auto& done) { nodes.service(node).direct().fetch(sent, done); })
        .at(0);
  }
  Strings at_follower(std::int64_t end) {
    FetchedPartition fetched;
    REQUIRE(comes_true([&] {
      return (fetched = run(follower, request(follower, follower, 0))).high_watermark == end;
    }));
    std::int64_t from = 0;
    return values_in(std::move(fetched), from);
  }

  cluster::TestCluster nodes;
  std::int32_t leader = -1;
  std::int32_t follower = -1;
};

TEST_CASE("follower fetch: the rack's replica serves what it can, and the leader the rest",
          "[cluster]") {
  Racks racks;
  const std::int32_t leader = racks.leader;
  const std::int32_t follower = racks.follower;
  racks.produce(batch_of({"a"}));
  TransactionalClient client(racks, "id");
  client.write("aborted");
  racks.produce(batch_of({"b"}));
  CHECK(racks.at_follower(3) == Strings{"a"});
  REQUIRE(client.end(false) == Errc::none);
  CHECK(racks.at_follower(4) == Strings{"a", "b"});

  const FetchRequest first = racks.request(leader, follower, 0);
  REQUIRE(comes_true([&] { return racks.run(leader, first).preferred_replica == follower; }));
  CHECK_FALSE(racks.run(leader, first).batches.empty());  // it came back without progress
  CHECK_FALSE(racks.run(leader, racks.request(leader, leader, 0)).batches.empty());
  CHECK_FALSE(racks.run(leader, racks.request(leader, 9, 0)).batches.empty());
  CHECK(racks.run(follower, racks.request(follower, 9, 0)).status.code ==
        Errc::not_leader_or_follower);

  const FetchedPartition beyond = racks.run(follower, racks.request(follower, follower, 99));
  CHECK((beyond.status.ok() && beyond.preferred_replica == leader));
  CHECK(racks.run(leader, racks.request(leader, follower, 99)).status.code ==
        Errc::offset_out_of_range);
}

TEST_CASE("follower fetch: a session may get ahead of the leader, and ends without one",
          "[cluster]") {
  Racks racks(TopicConfig{{"min.insync.replicas", "3"}});
  racks.produce(batch_of({"a"}));
  REQUIRE(racks.at_follower(1) == Strings{"a"});
  FetchRequest request = racks.request(racks.follower, racks.follower, 1);
  const auto session = racks.nodes.service(racks.follower).direct().open_fetch_session();
  request.partitions.clear();
  const auto poll = [&](Millis wait) {
    request.wait = wait;
    return wait_for<FetchSession::Changes>(
        [&](const auto& done) { session->fetch(request, done); });
  };
  REQUIRE(session->update({{{{"t", 0}, 1}}}, {}));
  CHECK(poll(0ms).results.size() == 1);
  CHECK(poll(0ms).results.empty());

  racks.nodes.stop(6 - racks.leader - racks.follower);
  Service& leader = racks.service().direct();
  leader.produce(make_produce_request({"t", 0}, batch_of({"b"}), Ack::disk), [](const auto&) {});
  CHECK_FALSE(poll(patience).results.at(0).batches.empty());
  CHECK(racks.run(racks.leader, {{{{"t", 0}, 2}}}).status.code == Errc::none);
  const std::int32_t epoch = leader.ask(ListOffset{{"t", 0}}).leader_epoch;
  CHECK(leader.ask(EndOfEpoch{{"t", 0}, epoch}).offset == 2);

  REQUIRE(session->update({{{{"t", 0}, 2}}}, {}));
  CHECK(poll(0ms).results.empty());
  racks.nodes.stop(racks.leader);
  CHECK(comes_true([&] { return poll(100ms).is_last; }));
}

}  // namespace

}  // namespace varve::stream
