#include <set>

#include "network.hpp"
#include "stream/admin/group_lag.hpp"

namespace varve::stream {
namespace {

template <class R>
typename R::Reply ask_at(ReplicatedCoordinator& coordinator, R request) {
  return wait_for<typename R::Reply>([&](const auto& done) { coordinator.send(request, done); });
}

ProducerId init_routed(Network& network, std::optional<std::string> id = std::nullopt) {
  const auto result = network.ask(InitProducer{std::move(id), 10min});
  result.status.result().value();
  return result.producer;
}

Errc commit_routed(Network& network, const CommitOffsets& request) {
  return network.ask(request).items.at(0);
}

std::int64_t routed_offset(Network& network, const std::string& topic = "t") {
  const auto result = network.ask(FetchOffsets{"g", {{{topic, 0}}}});
  REQUIRE(result.error == Errc::none);
  return result.offsets.at(0).offset;
}

TEST_CASE("coordinator: members, offsets and producer ids outlast fail-overs",
          "[cluster][coordinator]") {
  Network network;
  JoinGroup join{{"g"}, "client", "host", 10min, 10min, "consumer", {{"range", ""}}};
  join.in_process = true;
  const auto joined = network.ask(join);
  REQUIRE(joined.error == Errc::none);
  const MemberRef member{"g", joined.generation, joined.member_id};
  const SyncGroup sync{member, {}, {}, {{member.member_id, "work"}}};
  REQUIRE(network.ask(sync).assignment == "work");

  std::set<std::int64_t> ids;
  for (std::int64_t round = 0; round < 3; ++round) {
    REQUIRE(commit_routed(network, {member, {{{"t", 0}, round}}}) == Errc::none);
    CHECK(ids.insert(init_routed(network).id).second);
    const std::int32_t stopped = network.stop_coordinator();
    CHECK(ask_at(network.coordinator(stopped), Heartbeat{member}) == Errc::not_coordinator);
    CHECK(network.ask(Heartbeat{member}) == Errc::none);
    CHECK(routed_offset(network) == round);
    network.coordinator(stopped).open_replica().value();
  }
  const auto groups = network.ask(ListGroups{});
  CHECK(groups.items.at(0).generation == joined.generation);
}

TEST_CASE("coordinator: a successor finishes a decided transaction", "[cluster][coordinator]") {
  Network network;
  const TransactionRef transaction{"id", init_routed(network, "id")};
  const std::vector<TopicPartition> partitions{{"t", 1}};
  REQUIRE(network.ask(AddPartitionsToTransaction{transaction, partitions}).error == Errc::none);
  REQUIRE(network.ask(AddOffsetsToTransaction{transaction, "g"}) == Errc::none);
  REQUIRE(commit_routed(network, {{"g"}, {{{"t", 0}, 5}}, "id", transaction.producer}) ==
          Errc::none);
  network.stores_markers = false;
  REQUIRE(network.ask(EndTransaction{transaction, true}) == Errc::none);

  network.stop_coordinator();
  network.leaders[1] = 2;
  network.stores_markers = true;
  REQUIRE(comes_true([&] {
    return network.ask(DescribeTransaction{"id"}).state == TransactionState::complete_commit;
  }));
  const Network::Marker marker = network.markers().at(network.markers().size() - 1);
  CHECK(marker.partition == partitions[0]);
  CHECK(marker.commit);
  CHECK(marker.epoch > 1);
  CHECK(routed_offset(network) == 5);
}

TEST_CASE("coordinator: a successor fences again if markers have delayed that",
          "[cluster][coordinator]") {
  Network network;
  const TransactionRef transaction{"id", init_routed(network, "id")};
  const auto add = [&] {
    return network
        .ask(AddPartitionsToTransaction{transaction, std::vector<TopicPartition>{{"t", 1}}})
        .error;
  };
  REQUIRE(add() == Errc::none);
  network.stores_markers = false;
  REQUIRE(network.ask(EndTransaction{transaction, true}) == Errc::none);

  network.recoveries = 1;
  const std::int32_t stopped = network.stop_coordinator();
  REQUIRE(commit_routed(network, {{"g"}, {{{"t", 0}, 1}}}) == Errc::none);
  network.coordinator(stopped).open_replica().value();
  network.stop_coordinator();
  network.stores_markers = true;
  CHECK(add() == Errc::producer_fenced);
}

TEST_CASE("coordinator: a successor deletes offsets of deleted topics, not of unseen ones",
          "[cluster][coordinator]") {
  Network network;
  network.store.create("doomed");
  network.metadata_position = 5;
  REQUIRE(commit_routed(network, {{"g"}, {{{"t", 0}, 1}, {{"doomed", 0}, 2}}}) == Errc::none);

  // The other nodes' metadata is from before the topics were created.
  network.knows_topics = false;
  network.metadata_position = 4;
  network.stop_coordinator();
  std::int32_t node = 0;
  REQUIRE(comes_true([&] {
    for (node = 0; node < 3; ++node)
      if (network.coordinator(node).refusal() == Errc::coordinator_load_in_progress) return true;
    return false;
  }));
  ReplicatedCoordinator& loading = network.coordinator(node);
  CHECK(ask_at(loading, Heartbeat{{"g"}}) == Errc::not_coordinator);
  CHECK(ask_at(loading, SyncGroup{{"g"}}).error == Errc::not_coordinator);
  network.store.broker->remove_topic("doomed").value();
  network.store.create("doomed");
  network.knows_topics = true;
  network.metadata_position = 7;
  CHECK(routed_offset(network) == 1);
  CHECK(routed_offset(network, "doomed") == -1);
}

TEST_CASE("coordinator: a table that contradicts itself is a finding at once", "[health]") {
  TableHost host;
  Table table(host.context, "g");
  {
    stream::Deferred after;
    table.ensure(false, "a rule", after);
  }
  const stream::Findings all = host.context.findings.collect();
  REQUIRE(all.size() == 1);
  CHECK(all[0].check == "offline");
}

TEST_CASE("coordinator: an import stores the keys of format version 1", "[cluster][coordinator]") {
  TableHost host;
  Table metadata(host.context, "m");
  Table groups(host.context, "g");
  Table transactions(host.context, "t");
  Table into(host.context, ReplicatedCoordinator::folder);
  REQUIRE(metadata.write_now({{"producer_ids", "1"}, {"topic/t", "2"}}).ok());
  REQUIRE(groups.write_now({{"group", "3"}}).ok());
  REQUIRE(transactions.write_now({{"id", "4"}}).ok());
  ReplicatedCoordinator::import_tables(metadata, groups, transactions, into).value();
  Strings stored;
  for (const KeyValue& one : into.scan("")) stored.push_back(one.key + "=" + one.value.value());
  CHECK(stored == Strings{"g/group=3", "p/producer_ids=1", "t/id=4"});
}

TEST_CASE("coordinator: a group's lag is an error where nobody coordinates",
          "[cluster][coordinator]") {
  Network network;
  network.store.produce(batch_of({"a", "b", "c"}));
  REQUIRE(network.commit({"g"}, 1) == Errc::none);
  const auto lags_at = [](Service& service) {
    return wait_for<Listing<PartitionLag>>(
        [&](const auto& done) { group_lag(service, "g", done); });
  };
  CHECK(lags_at(network.service()).items.at(0).lag == 2);
  Service& stopped = network.at(static_cast<std::size_t>(network.stop_coordinator())).direct();
  CHECK(lags_at(stopped).error == Errc::not_coordinator);
}

TEST_CASE("coordinator: without a majority it confirms nothing", "[cluster][coordinator]") {
  Network network;
  const ProducerId producer = init_routed(network, "id");
  const std::int32_t node = network.at(0).catalog().cluster()->coordinator;
  REQUIRE(node >= 0);
  const auto owes = [&] {
    return ask_at(network.coordinator(node), OwesMarker{producer.id, {"t", 0}});
  };
  CHECK(owes() == Errc::invalid_txn_state);
  for (std::int32_t other = 0; other < 3; ++other)
    if (other != node) network.coordinator(other).close_replica().value();
  CHECK(owes() == Errc::not_coordinator);
}

}  // namespace
}  // namespace varve::stream
