#include <set>

#include "network.hpp"

namespace varve::stream {
namespace {

ProducerId init_routed(Network& network, std::optional<std::string> id = std::nullopt) {
  const auto result = network.call<InitProducerResult>(&Service::init_producer,
                                                       InitProducerRequest{std::move(id), 10min});
  result.status.result().value();
  return result.producer;
}

Errc commit_routed(Network& network, const CommitRequest& request) {
  return network.call<ItemErrors>(&Service::commit_offsets, request).items.at(0);
}

std::int64_t routed_offset(Network& network, const std::string& topic = "t") {
  const auto result = network.call<FetchOffsetsResult>(&Service::fetch_offsets,
                                                       FetchOffsetsRequest{"g", {{{topic, 0}}}});
  REQUIRE(result.error == Errc::none);
  return result.offsets.at(0).offset;
}

TEST_CASE("coordinator: members, offsets and producer ids outlast fail-overs",
          "[cluster][coordinator]") {
  Network network;
  JoinRequest join{{"g"}, "client", "host", 10min, 10min, "consumer", {{"range", ""}}};
  join.in_process = true;
  const auto joined = network.call<JoinResult>(&Service::join_group, join);
  REQUIRE(joined.error == Errc::none);
  const MemberRef member{"g", joined.generation, joined.member_id};
  const SyncRequest sync{member, {}, {}, {{member.member_id, "work"}}};
  REQUIRE(network.call<SyncResult>(&Service::sync_group, sync).assignment == "work");

  std::set<std::int64_t> ids;
  for (std::int64_t round = 0; round < 3; ++round) {
    REQUIRE(commit_routed(network, {member, {{{"t", 0}, round}}}) == Errc::none);
    CHECK(ids.insert(init_routed(network).id).second);
    const std::int32_t stopped = network.stop_coordinator();
    CHECK(network.coordinator(stopped).heartbeat(member) == Errc::not_coordinator);
    CHECK(network.call<Errc>(&Service::heartbeat_async, member) == Errc::none);
    CHECK(routed_offset(network) == round);
    network.coordinator(stopped).open_replica().value();
  }
  const auto groups = network.call<Listing<GroupDescription>>(&Service::list_groups_async);
  CHECK(groups.items.at(0).generation == joined.generation);
}

TEST_CASE("coordinator: a successor finishes a decided transaction", "[cluster][coordinator]") {
  Network network;
  const TransactionRef transaction{"id", init_routed(network, "id")};
  const std::vector<TopicPartition> partitions{{"t", 1}};
  REQUIRE(network.call<ItemErrors>(&Service::add_partitions_to_transaction, transaction, partitions)
              .error == Errc::none);
  REQUIRE(network.call<Errc>(&Service::add_offsets_to_transaction, transaction, "g") == Errc::none);
  REQUIRE(commit_routed(network, {{"g"}, {{{"t", 0}, 5}}, "id", transaction.producer}) ==
          Errc::none);
  network.stores_markers = false;
  REQUIRE(network.call<Errc>(&Service::end_transaction, transaction, true) == Errc::none);

  network.stop_coordinator();
  network.leaders[1] = 2;
  network.stores_markers = true;
  REQUIRE(comes_true([&] {
    return network.call<TransactionDescription>(&Service::describe_transaction_async, "id").state ==
           TransactionState::complete_commit;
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
        .call<ItemErrors>(&Service::add_partitions_to_transaction, transaction,
                          std::vector<TopicPartition>{{"t", 1}})
        .error;
  };
  REQUIRE(add() == Errc::none);
  network.stores_markers = false;
  REQUIRE(network.call<Errc>(&Service::end_transaction, transaction, true) == Errc::none);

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
  Coordinator& loading = network.coordinator(node);
  CHECK(loading.heartbeat({"g"}) == Errc::not_coordinator);
  CHECK(wait_for<SyncResult>([&](auto done) { loading.sync_group({{"g"}}, done); }).error ==
        Errc::not_coordinator);
  network.store.broker->remove_topic("doomed").value();
  network.store.create("doomed");
  network.knows_topics = true;
  network.metadata_position = 7;
  CHECK(routed_offset(network) == 1);
  CHECK(routed_offset(network, "doomed") == -1);
}

TEST_CASE("coordinator: an import stores the keys of format version 1", "[cluster][coordinator]") {
  TableHost host;
  Table metadata(host.context, "m");
  Table groups(host.context, "g");
  Table transactions(host.context, "t");
  Table into(host.context, Coordinator::folder);
  REQUIRE(metadata.write_now({{"producer_ids", "1"}, {"topic/t", "2"}}).ok());
  REQUIRE(groups.write_now({{"group", "3"}}).ok());
  REQUIRE(transactions.write_now({{"id", "4"}}).ok());
  Coordinator::import_tables(metadata, groups, transactions, into).value();
  Strings stored;
  for (const KeyValue& one : into.scan("")) stored.push_back(one.key + "=" + one.value.value());
  CHECK(stored == Strings{"g/group=3", "p/producer_ids=1", "t/id=4"});
}

TEST_CASE("coordinator: without a majority it confirms nothing", "[cluster][coordinator]") {
  Network network;
  const ProducerId producer = init_routed(network, "id");
  const std::int32_t node = network.at(0).cluster()->coordinator;
  REQUIRE(node >= 0);
  const auto owes = [&] {
    return wait_for<Errc>([&](auto done) {
      network.coordinator(node).owes_marker(producer.id, {"t", 0}, done);
    });
  };
  CHECK(owes() == Errc::invalid_txn_state);
  for (std::int32_t other = 0; other < 3; ++other)
    if (other != node) network.coordinator(other).close_replica().value();
  CHECK(owes() == Errc::not_coordinator);
}

}  // namespace
}  // namespace varve::stream
