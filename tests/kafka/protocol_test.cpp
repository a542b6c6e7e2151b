// Rules of single APIs that the installable clients do not exercise.
#include "kafka/rig.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::test {

TEST_CASE("kafka protocol: every advertised version of every API is answered") {
  KafkaRig rig;
  const auto advertised = KafkaClient(rig.server).call(wire::ApiVersionsRequest{}, 2).apis;
  std::size_t position = 0;
  wire::Requests::for_each([&]<class Request>(std::type_identity<Request>) {
    const auto range = advertised.at(position++);
    CHECK(range.key == Request::api.key);
    for (int version = range.version_min; version <= range.version_max; ++version) {
      CAPTURE(Request::api.name, version);
      KafkaClient(rig.server).call(filled<Request>(), version);
    }
  });
  CHECK(position == advertised.size());
}

TEST_CASE("kafka protocol: a newer ApiVersions request is answered in version 0") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  client.send(wire::ApiVersionsRequest{"client", "1"}, 99);
  const auto response = client.receive<wire::ApiVersionsRequest>(0);
  CHECK(response.error == wire::code::unsupported_version);
  CHECK(response.apis.at(0).version_max == 4);
  CHECK(client.call(wire::ApiVersionsRequest{"bad name", "1"}).error == Code::invalid_request);
  CHECK(client.call(wire::ApiVersionsRequest{"good-name", "1.0"}).error == Code::none);
}

TEST_CASE("kafka protocol: a client can ask for the versions without topic IDs") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const auto all = client.call(wire::ApiVersionsRequest{"librdkafka", "1"}).apis;
  const auto fewer = client.call(wire::ApiVersionsRequest{"varve-without-topic-ids", "1"}).apis;
  std::vector<int> lowered;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (fewer.at(i).version_max != all[i].version_max)
      lowered.insert(lowered.end(), {fewer[i].key, fewer[i].version_max});
  CHECK(lowered == std::vector{1, 12, 3, 9});
}

TEST_CASE("kafka protocol: CreateTopics has configs with a source, as the Java client requires") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const bool validate_only = GENERATE(false, true);
  const auto response = client.call(wire::CreateTopicsRequest{
      .topics = {{.name = "new", .partitions = 3, .configs = {{"retention.ms", "1000"}}}},
      .validate_only = validate_only});
  const auto& topic = response.topics.at(0);
  CHECK((topic.error == Code::none && topic.partitions == 3 && topic.replicas == 1));
  REQUIRE_FALSE(topic.configs.empty());
  for (const auto& config : topic.configs)
    CHECK(config.source == (config.name == "retention.ms" ? 1 : 5));
  CHECK(rig.broker.topics()->size() == (validate_only ? 1 : 2));
}

TEST_CASE("kafka protocol: CreateTopics checks replicas and assignments") {
  const wire::CreateTopicsRequest two{.topics = {{.name = "two", .replicas = 2}}};
  KafkaRig strict;
  CHECK(errors_of(KafkaClient(strict.server).call(two)) == std::vector{38});

  KafkaRig rig({.replication_factor_max = 3});
  const auto response =
      KafkaClient(rig.server)
          .call(wire::CreateTopicsRequest{
              .topics = {{.name = "three", .replicas = 3},
                         {.name = "assigned", .assignments = {{1, {1}}, {0, {1}}}},
                         {.name = "four", .replicas = 4},
                         {.name = "elsewhere", .assignments = {{0, {2}}}},
                         {.name = "gap", .assignments = {{1, {1}}}},
                         {.name = "twice"},
                         {.name = "twice"},
                         {.name = "x"}}});
  CHECK(response.topics.at(1).partitions == 2);
  CHECK(errors_of(response) == std::vector{38, 39, 39, 42, 36});
}

TEST_CASE("kafka protocol: topics are described, fetched and deleted by ID") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  client.call(produce_of(batch_of("by id")));
  const wire::Uuid id = client.call(wire::MetadataRequest{}).topics.at(0).id;
  const wire::MetadataRequest describe{.topics = {{{.id = id}}}};
  CHECK(client.call(describe).topics.at(0).name == "x");
  wire::FetchRequest fetch = fetch_of(0);
  fetch.topics[0].id = id;
  CHECK(records_of(client.call(fetch)).find("by id") != std::string::npos);

  CHECK(client.call(wire::DeleteTopicsRequest{.topics = {{.id = id}}}).topics.at(0).name == "x");
  rig.broker.create_topic("x").value();
  CHECK(errors_of(client.call(fetch)) == std::vector{100});
  CHECK(errors_of(client.call(describe)) == std::vector{100});
}

TEST_CASE("kafka protocol: DescribeTopicPartitions pages through all partitions") {
  KafkaRig rig;
  rig.broker.create_topic("a", {.partitions = 4}).value();
  rig.broker.create_topic("b").value();
  KafkaClient client(rig.server);
  wire::DescribeTopicPartitionsRequest request{.partitions_max = 3};
  std::string pages;
  do {
    const auto response = client.call(request);
    for (const auto& topic : response.topics)
      for (const auto& partition : topic.partitions)
        pages += topic.name + std::to_string(partition.index);
    pages += "|";
    request.cursor = response.next;
  } while (request.cursor);
  CHECK(pages == "a0a1a2|a3b0x0|x1|");
}

TEST_CASE("kafka protocol: old versions and unsupported features get their error codes") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const auto batch = batch_of("value");
  CHECK(errors_of(client.call(produce_of(batch), 2)) == std::vector{43});
  CHECK(errors_of(client.call(produce_of(batch, 2))) == std::vector{21});
  const auto zstd = batch_of(std::string(1000, 'z'), {.compression = {compress::zstd()}});
  CHECK(errors_of(client.call(produce_of(zstd), 6)) == std::vector{76});
  CHECK(errors_of(client.call(produce_of(zstd), 7)).empty());

  wire::FetchRequest fetch = fetch_of(0);
  fetch.session_epoch = 0;
  CHECK(client.call(fetch, 12).session_id != 0);
  fetch.session_id = fetch.session_epoch = 1;
  CHECK(client.call(fetch, 12).error == wire::code::fetch_session_id_not_found);

  CHECK(errors_of(client.call(wire::DescribeGroupsRequest{{"none"}}, 5)).empty());
  CHECK(errors_of(client.call(wire::DescribeGroupsRequest{{"none"}}, 6)) == std::vector{69});
  CHECK(client.call(filled<wire::DescribeAclsRequest>()).error == wire::code::security_disabled);
}

TEST_CASE("kafka protocol: open transactions are described, and a stale epoch is fenced") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const wire::InitProducerIdRequest init{"txn", 60'000};
  const auto stale = client.call(init);
  const auto own = client.call(init);
  const wire::AddPartitionsToTxnRequest add{"txn", own.producer_id, own.epoch, {{"x", {0}}}};
  REQUIRE(errors_of(client.call(add)).empty());
  const auto batch = batch_of(
      "open",
      {.producer = {own.producer_id, own.epoch}, .base_sequence = 0, .transactional = true});
  wire::ProduceRequest produce = produce_of(batch);
  CHECK(errors_of(client.call(produce)) == std::vector{53});
  produce.transactional_id = "txn";
  REQUIRE(errors_of(client.call(produce)).empty());

  const auto described = client.call(wire::DescribeTransactionsRequest{{"txn"}}).transactions.at(0);
  CHECK((described.state == "Ongoing" && described.topics.at(0).name == "x"));
  const auto listed = client.call(wire::ListTransactionsRequest{.states = {"Ongoing", "Odd"}});
  CHECK((listed.transactions.size() == 1 && listed.unknown_states.at(0) == "Odd"));
  CHECK(client.call(wire::ListTransactionsRequest{.duration_ms = 3'600'000}).transactions.empty());
  const auto producers = client.call(wire::DescribeProducersRequest{{{"x", {0}}}});
  CHECK(producers.topics.at(0).partitions.at(0).producers.at(0).transaction_offset == 0);
  CHECK(client.call(wire::DescribeLogDirsRequest{})
            .directories.at(0)
            .topics.at(0)
            .partitions.at(0)
            .bytes > 0);

  const wire::EndTxnRequest end{"txn", stale.producer_id, stale.epoch, true};
  CHECK(client.call(end, 1).error == Code::invalid_producer_epoch);
  CHECK(client.call(end, 2).error == Code::producer_fenced);
}

}  // namespace varve::test
