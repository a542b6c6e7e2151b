// Transactions while some nodes run release 0.1, whose calls have no tickets.
#include "cluster/node/cluster_node.hpp"
#include "cluster/unfinished_upgrade.hpp"
#include "deployment.hpp"
#include "network.hpp"
#include "stream/format/stored_batch.hpp"
#include "stream/replicated/replicas.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

template <class Kind>
Network::Filter lose_first_reply() {
  return [lost = false](std::int32_t, const cluster::routing::Call& call) mutable {
    const bool loses = call.holds<Kind>() && !std::exchange(lost, true);
    return loses ? Network::Fate::reply_lost : Network::Fate::delivered;
  };
}

TEST_CASE("outdated nodes: only the decided outcome is confirmed", "[cluster][late]") {
  const bool commit = GENERATE(false, true);
  Network network(patience, protocol_level_first);
  const TransactionalClient other(network, "another id");
  TransactionalClient client(network, "id");
  const ProducerId producer = client.ref.producer;
  network.outdated = network.service().catalog().cluster()->coordinator;
  const auto is_confirmed = [&](const MarkerRequest& marker) {
    return wait_for<bool>([&](const auto& done) {
      network.peers((network.outdated + 1) % 3).confirm_marker(marker, done);
    });
  };
  REQUIRE(client.add(0) == Errc::none);
  if (commit) CHECK_FALSE(is_confirmed({{"t", 0}, producer, commit}));

  network.stores_markers = false;
  REQUIRE(client.end(commit) == Errc::none);
  CHECK(is_confirmed({{"t", 0}, producer, commit}));
  CHECK_FALSE(is_confirmed({{"t", 0}, producer, !commit}));
  CHECK_FALSE(is_confirmed({{"t", 1}, producer, commit}));
  CHECK_FALSE(is_confirmed({{"t", 0}, {producer.id, 9}, commit}));
  CHECK_FALSE(is_confirmed({{"t", 0}, other.ref.producer, commit}));
}

TEST_CASE("outdated nodes: a late marker does not end an ongoing transaction", "[cluster][late]") {
  const bool commit = GENERATE(false, true);
  Deployment at(3);
  cluster::undo_upgrade(at.nodes);
  TransactionalClient client(at, "id");
  client.write("a");
  cluster::Peers& leader = cluster::ClusterNode::of(at.nodes.service(at.leader_node()))->peers();
  const MarkerRequest late{{"t", 0}, client.ref.producer, !commit, INT32_MAX};
  wait_for<Buffer>(
      [&](const auto& done) { leader.receive(cluster::routing::encode_call(late), done); });
  CHECK(client.end(commit) == Errc::none);
  CHECK(at.read() == (commit ? Strings{"a"} : Strings{}));
}

TEST_CASE("outdated nodes: a slow confirmation does not end the next transaction",
          "[cluster][late]") {
  Gate first_reply;
  std::atomic<int> asked = 0;
  Replicas group;
  for (std::size_t i = 0; i < Replicas::count; ++i) {
    group.ports(i).confirm_marker = [&](const MarkerRequest&, const Done<bool>& done) {
      ++asked == 1 ? first_reply.pass([done] { done(true); }) : done(true);
    };
  }
  first_reply.close();
  group.produce(in_transaction("aborted", {1, 0}, 0));
  auto slow = begin_call<Status>([&](const auto& done) {
    group.at(group.leader())->write_marker({{"t", 0}, {1, 0}, false, 1}, done);
  });
  REQUIRE(comes_true([&] { return first_reply.holds_any(); }));
  CHECK(group.mark({1, 0}, false) == Errc::none);
  group.produce(in_transaction("committed", {1, 0}, 1));
  first_reply.open();
  CHECK_FALSE(slow.get().ok());
  CHECK(group.mark({1, 0}, true) == Errc::none);
  CHECK(group.read() == Strings{"committed"});
  CHECK(group.mark({2, 0}, false) == Errc::none);  // a producer that has not written here
}

TEST_CASE("outdated nodes: an unanswered marker is repeated in a greater epoch",
          "[cluster][late]") {
  Network network(patience, protocol_level_first);
  TransactionalClient client(network, "id");
  network.outdated = (network.service().catalog().cluster()->coordinator + 1) % 3;
  REQUIRE(client.add(network.outdated) == Errc::none);
  network.filter(lose_first_reply<MarkerRequest>());
  CHECK(client.end(true) == Errc::none);
  REQUIRE(comes_true([&] { return client.state() == TransactionState::complete_commit; }));
  const auto markers = network.markers();
  CHECK(markers.at(1).epoch > markers.at(0).epoch);
}

TEST_CASE("outdated nodes: a coordinator does not serve twice in one epoch", "[cluster][late]") {
  SubmitScript script;
  TableHost host;
  host.context.protocol_level = protocol_level_first;
  const Strings founders{host.node->address()};
  std::atomic<std::uint64_t> epoch = 0;
  ReplicatedCoordinator coordinator(
      host.context, {.replicate = [&]() -> Result<std::shared_ptr<Replicator>> {
                       return std::shared_ptr<Replicator>(std::make_shared<ScriptedReplicator>(
                           host.replicate(founders)().value(), script));
                     },
                     .on_replication = [&](const Replication& state) { epoch = state.epoch.value; },
                     .metadata_position = [] { return 0u; }});
  const auto stores = [&] {
    return wait_for<InitProducerResult>(
               [&](const auto& done) { coordinator.send(InitProducer{"id"}, done); })
        .status.ok();
  };
  coordinator.open_replica().value();
  CHECK(comes_true(stores));
  const std::uint64_t before = epoch;
  script.loses_result = true;
  CHECK(comes_true([&] { return !stores(); }));
  CHECK(comes_true(stores));
  CHECK(epoch > before);
  coordinator.close_replica().value();
  host.context.executor.stop();
}

TEST_CASE("outdated nodes: a late end does not reach a Producer's next transaction",
          "[cluster][late]") {
  Deployment at(3);
  cluster::undo_upgrade(at.nodes);
  Producer producer = at.nodes[1].producer({.transactional_id = "id"}).value();
  Transaction first = producer.begin().value();
  producer.append("t", {.value = bytes("aborted")}).value();
  const EndTransaction late{{"id", at.ask(DescribeTransaction{"id"}).producer}, false};
  first.abort().value();
  Transaction second = producer.begin().value();
  producer.append("t", {.value = bytes("committed")}).value();
  CHECK(at.ask(late) == Errc::producer_fenced);
  CHECK(second.commit().has_value());
  CHECK(at.read() == Strings{"committed"});
}

TEST_CASE("outdated nodes: a call that may still run is reported", "[cluster][late]") {
  Network network(patience, protocol_level_first);
  REQUIRE(network.commit({"g"}, 1) == Errc::none);
  network.outdated = network.service().catalog().cluster()->coordinator;
  const std::int32_t sender = (network.outdated + 1) % 3;
  network.filter(lose_first_reply<CommitOffsets>());
  for (const std::int64_t offset : {2, 3}) {
    const CommitOffsets request{{"g"}, {{{"t", 0}, offset}}};
    CHECK(network.at(static_cast<std::size_t>(sender)).ask(request).error == Errc::none);
    CHECK(network.events(sender).count("call_unanswered") == 1);
  }
}

TEST_CASE("outdated nodes: a replica reports a commit whose records were aborted",
          "[cluster][late]") {
  Context context{{}, make_memory_volume(), {}, {}, {}, {}};
  const auto events = std::make_shared<EventNames>();
  context.options.logger = events;
  context.protocol_level = protocol_level_first;
  const auto log = std::make_shared<Log>(
      Log::open(make_memory_storage(), {.segment_bytes = 65536, .codecs = {batch_codec()}})
          .value());
  PartitionState state(context, {"t", 0}, "t-0", true);
  state.replace_log(std::make_shared<PartitionLog>(log));
  const auto replicate = [&](const StoredBatch& batch) {
    const EncodedBatch encoded = batch.encoded();
    log->submit({&encoded, 1}, log->end_offset(), Ack::os).value();
    state.replay(as_number(log->end_offset())).value();
  };
  std::int32_t sequence = 0;
  const auto conflicts_after = [&](std::initializer_list<bool> commits) {
    std::vector<RecordError> errors;
    const Buffer records = in_transaction("a", {1, 0}, sequence++);
    replicate(accept_batch(records, {}, 0, errors).value());
    for (const bool commit : commits) replicate(make_stored_marker({1, 0}, commit, 0));
    return events->count("marker_conflict");
  };
  CHECK(conflicts_after({false, false}) == 0);
  CHECK(conflicts_after({true, true, false}) == 0);
  CHECK(conflicts_after({false, true}) == 1);
}

}  // namespace
}  // namespace varve::stream
