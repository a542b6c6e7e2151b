// The rules of share sessions that clients do not break.
#include "kafka/rig.hpp"
#include "stream/api/service.hpp"

namespace varve::test {
namespace {

using ShareBatches = std::vector<wire::ShareAcknowledgements::Batch>;

// The group "g" has two records to read.
struct KafkaShareRig : KafkaRig {
  KafkaShareRig() : KafkaRig({.share_sessions_max = 2}) {
    for (const char* value : {"a", "b"}) client.call(produce_of(batch_of(value)), 11);
    const wire::AlterShareGroupOffsetsRequest start{"g", {{"x", {{0, 0}}}}};
    topic = client.call(start).topics.at(0).id;
    broker.configure_group("g", {{"share.record.lock.duration.ms", "600000"}}).value();
  }

  wire::ShareFetchRequest fetch(const char* member, std::int32_t epoch,
                                const ShareBatches& batches = {}) const {
    return {.group = "g",
            .member = member,
            .epoch = epoch,
            .bytes_max = 1 << 20,
            .records_max = 10,
            .topics = {{topic, {{0, batches}}}}};
  }

  KafkaClient client{server};
  wire::Uuid topic{};
};

}  // namespace

TEST_CASE("kafka share sessions: without a coordinator, an acknowledgement can be repeated") {
  KafkaShareRig rig;
  REQUIRE(rig.client.call(rig.fetch("a", 0)).error == Code::none);
  rig.broker.close().value();
  const wire::ShareAcknowledgeRequest request{"g", "a", 1, false,
                                              rig.fetch("a", 0, {{0, 1, {1}}}).topics};
  CHECK(rig.client.call(request).topics.at(0).partitions.at(0).error ==
        Code::coordinator_not_available);
}

TEST_CASE("kafka share sessions: requests out of turn and bad acknowledgements are refused") {
  KafkaShareRig rig;
  KafkaClient& client = rig.client;
  CHECK(client.call(rig.fetch("a", 1)).error == Code::share_session_not_found);
  CHECK(client.call(rig.fetch("", 0)).error == Code::invalid_request);
  CHECK(client.call(rig.fetch("a", 0, {{0, 0, {1}}})).error == Code::invalid_request);
  CHECK(client.call(rig.fetch("a", 0)).lock_ms == 600'000);
  CHECK(client.call(rig.fetch("a", 2)).error == Code::invalid_share_session_epoch);
  std::int32_t epoch = 0;
  const auto acknowledge = [&](const ShareBatches& batches) {
    const wire::ShareAcknowledgeRequest request{"g", "a", ++epoch, false,
                                                rig.fetch("a", 0, batches).topics};
    return client.call(request).topics.at(0).partitions.at(0).error;
  };
  for (const auto& bad : ShareBatches{{1, 0, {1}},
                                      {0, 1, {}},
                                      {0, 1, {1, 1, 1}},
                                      {0, 1, {4}},
                                      {0, 1, {5}},
                                      {0, 1, {-1}},
                                      {0, INT64_MAX, {1}}})
    CHECK(acknowledge({bad}) == Code::invalid_request);
  CHECK(acknowledge({{0, 1, {1}}, {1, 1, {1}}}) == Code::invalid_request);
  CHECK(acknowledge({{0, 2, {1}}}) == Code::invalid_record_state);
  CHECK(acknowledge({{0, 1, {2, 1}}}) == Code::none);
  const auto described = client.call(wire::DescribeShareGroupOffsetsRequest{{{"g"}}});
  CHECK(described.groups.at(0).topics.at(0).partitions.at(0).lag == 1);
}

TEST_CASE("kafka share sessions: a closed connection frees its session and its records") {
  KafkaShareRig rig;
  auto waiting = rig.fetch("b", 1);
  waiting.topics.clear();
  waiting.wait_ms = 50'000;
  {
    KafkaClient other(rig.server);
    CHECK(other.call(rig.fetch("a", 0)).topics.at(0).partitions.at(0).acquired.size() == 1);
    CHECK(rig.client.call(rig.fetch("b", 0)).topics.at(0).partitions.at(0).acquired.empty());
    CHECK(rig.client.call(rig.fetch("c", 0)).error == Code::share_session_limit_reached);
    rig.client.send(waiting);
  }
  const auto response = rig.client.receive<wire::ShareFetchRequest>();
  CHECK(response.topics.at(0).partitions.at(0).acquired.at(0).deliveries == 2);
  CHECK(rig.server.statistics().share_sessions == 1);
}

TEST_CASE("kafka share sessions: stopping the server uses up no delivery") {
  KafkaShareRig rig;
  for (int restart = 0; restart < 3; ++restart) {
    auto server = kafka::Server::start(rig.broker, {.listen = "127.0.0.1:0"}).value();
    KafkaClient client(server);
    const auto response = client.call(rig.fetch("a", 0));
    CHECK(response.topics.at(0).partitions.at(0).acquired.at(0).deliveries == 1);
    server.stop();
  }
}

TEST_CASE("kafka share sessions: only the mode record_limit splits a batch") {
  using Offsets = std::vector<std::int64_t>;
  constexpr std::int8_t batch_optimized = 0;
  constexpr std::int8_t record_limit = 1;
  KafkaShareRig rig;
  const std::vector records(7, Record{.value = bytes("c")});
  const auto batch = stream::encode_batch(records, Timestamp(std::chrono::seconds(1)), {}).value();
  rig.client.call(produce_of(batch), 11);
  std::int32_t epoch = 0;
  const auto acquire = [&](std::int8_t mode, std::int32_t limit, const ShareBatches& batches = {}) {
    auto request = rig.fetch("a", epoch++, batches);
    request.acquire_mode = mode;
    request.records_max = limit;
    const auto response = rig.client.call(request);
    Offsets offsets;
    for (const auto& range : response.topics.at(0).partitions.at(0).acquired)
      for (auto offset = range.first_offset; offset <= range.last_offset; ++offset)
        offsets.push_back(offset);
    return offsets;
  };
  CHECK(acquire(record_limit, 3) == Offsets{0, 1, 2});
  CHECK(acquire(record_limit, 1) == Offsets{3});
  CHECK(acquire(batch_optimized, 1) == Offsets{4, 5, 6, 7, 8});
  const ShareBatches release{{4, 8, {2}}};
  CHECK(acquire(record_limit, 2, release) == Offsets{4, 5});
  CHECK(acquire(batch_optimized, 1) == Offsets{6, 7, 8});
}

TEST_CASE("kafka share sessions: fetching and acknowledging need Read on the topic") {
  KafkaShareRig rig;
  const auto access = auth::AccessControl::open(rig.broker, {true}).value();
  const auth::Acl acl{.resource_type = auth::ResourceType::group,
                      .resource_name = "g",
                      .principal = "User:*",
                      .operation = auth::Operation::read};
  access->add_acls({&acl, 1}).value();
  const auto guarded =
      kafka::Server::start(rig.broker, {.listen = "127.0.0.1:0", .security = {.access = access}});
  KafkaClient client(guarded.value());
  CHECK(errors_of(client.call(rig.fetch("a", 0))) == std::vector{29});
  CHECK(errors_of(client.call(rig.fetch("a", 1, {{0, 0, {1}}}))) == std::vector{29, 29});
  CHECK(rig.broker.service()->counters().share_records_delivered == 0);
}

TEST_CASE("kafka share sessions: naming a dead-letter topic and copying to it need Write on it") {
  using auth::Operation;
  using auth::ResourceType;
  KafkaShareRig rig;
  rig.broker.create_topic("dead", {}).value();
  const auto access = auth::AccessControl::open(rig.broker, {true}).value();
  const auto allow = [&](Operation operation, ResourceType type, const char* name) {
    const auth::Acl acl{.resource_type = type,
                        .resource_name = name,
                        .principal = "User:*",
                        .operation = operation};
    access->add_acls({&acl, 1}).value();
  };
  allow(Operation::all, ResourceType::group, "g");
  allow(Operation::read, ResourceType::topic, "x");
  const auto guarded =
      kafka::Server::start(rig.broker, {.listen = "127.0.0.1:0", .security = {.access = access}});
  KafkaClient client(guarded.value());
  wire::IncrementalAlterConfigsRequest alter;
  alter.resources.push_back({32, "g", {{"errors.deadletterqueue.topic.name", 0, "dead"}}});
  CHECK(errors_of(client.call(alter)) == std::vector{29});
  CHECK(errors_of(rig.client.call(alter)) == std::vector{30});  // its server has no access control
  const auto open = kafka::Server::start(
      rig.broker, {.listen = "127.0.0.1:0", .security = {.allow_anonymous = true}});
  REQUIRE(errors_of(KafkaClient(open.value()).call(alter)).empty());

  const auto counters = [&] { return rig.broker.service()->counters(); };
  client.call(rig.fetch("a", 0));
  CHECK(errors_of(client.call(rig.fetch("a", 1, {{0, 1, {3}}}))).empty());
  REQUIRE(comes_true([&] { return counters().share_dead_letter_errors > 0; }));
  CHECK(counters().share_dead_letters == 0);

  allow(Operation::write, ResourceType::topic, "dead");
  CHECK(errors_of(client.call(alter)).empty());
  client.call(rig.fetch("b", 0));
  CHECK(comes_true([&] { return counters().share_dead_letters == 2; }));
}

}  // namespace varve::test
