// The order of requests and responses, long polls, and the server's life cycle.
#include <algorithm>
#include <numeric>

#include "kafka/rig.hpp"
#include "stream/api/service.hpp"

namespace varve::test {
namespace {

constexpr std::int32_t long_wait_ms = 300'000;  // longer than a client waits

bool fetches_are_waiting(const KafkaRig& rig, std::uint64_t count) {
  return comes_true([&] { return rig.broker.service()->counters().fetches_waiting == count; });
}

}  // namespace

TEST_CASE("kafka connection: pipelined requests take effect and are answered in order") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const auto batch = batch_of("value");
  constexpr int count = 600;
  for (int i = 0; i < count; ++i) client.send(produce_of(batch, i % 3 == 0 ? -1 : 1));
  client.send(produce_of(batch, -1));
  client.send(wire::ListOffsetsRequest{.topics = {{"x", {{.timestamp = -1}}}}});

  for (int i = 0; i <= count; ++i) {
    const auto response = client.receive<wire::ProduceRequest>();
    REQUIRE(client.correlation_id == i + 1);
    REQUIRE(response.topics.at(0).partitions.at(0).base_offset == i);
  }
  CHECK(client.receive<wire::ListOffsetsRequest>().topics.at(0).partitions.at(0).offset ==
        count + 1);
}

TEST_CASE("kafka connection: the last of pipelined commits wins") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  constexpr int count = 300;
  for (int i = 1; i <= count; ++i)
    client.send(wire::OffsetCommitRequest{.group = "g", .topics = {{"x", {{.offset = i}}}}});
  client.send(wire::OffsetFetchRequest{.group = "g"}, 7);
  for (int i = 1; i <= count; ++i)
    REQUIRE(errors_of(client.receive<wire::OffsetCommitRequest>()).empty());
  CHECK(client.receive<wire::OffsetFetchRequest>(7).topics.at(0).partitions.at(0).offset == count);
}

TEST_CASE("kafka connection: waiting fetches hold at most half of the response memory") {
  KafkaRig rig({.response_memory_bytes = 4 << 20});
  wire::FetchRequest fetch = fetch_of(0, long_wait_ms);
  fetch.bytes_min = 3 << 19;
  KafkaClient first(rig.server);
  KafkaClient second(rig.server);
  first.send(fetch, 12);
  REQUIRE(fetches_are_waiting(rig, 1));
  second.send(fetch, 12);
  KafkaClient(rig.server).call(produce_of(batch_of(std::string(100'000, 'a'))));
  CHECK(records_of(second.receive<wire::FetchRequest>(12)).size() > 100'000);
  CHECK(fetches_are_waiting(rig, 1));
}

TEST_CASE("kafka connection: acks=0 has no response, and survives an immediate close") {
  KafkaRig rig;
  const auto batch = batch_of("value");
  {
    KafkaClient client(rig.server);
    client.send(produce_of(batch, 0));
    CHECK(client.is_served());
    for (int i = 1; i < 500; ++i) client.send(produce_of(batch, 0));
  }
  CHECK(comes_true([&] { return rig.broker.topics()->at(0).partitions.at(0).end == Offset{500}; }));

  KafkaClient client(rig.server);
  client.send(produce_of(batch, 0, "missing"));
  CHECK(client.is_disconnected());
}

TEST_CASE("kafka connection: a long poll ends with a record, another request or a close") {
  KafkaRig rig;
  auto client = std::make_optional<KafkaClient>(rig.server);
  client->send(fetch_of(0, long_wait_ms), 12);
  REQUIRE(fetches_are_waiting(rig, 1));

  SECTION("a record of a native producer") {
    auto producer =
        rig.broker.producer({.partitioner = [](const Record&, std::uint32_t) { return 0U; }});
    producer->append("x", {.value = bytes("native value")}).value();
    CHECK(records_of(client->receive<wire::FetchRequest>(12)).find("native value") !=
          std::string::npos);
  }
  SECTION("another request") {
    client->send(wire::MetadataRequest{});
    CHECK(records_of(client->receive<wire::FetchRequest>(12)).empty());
    CHECK(client->receive<wire::MetadataRequest>().topics.size() == 1);
  }
  SECTION("a close") { client.reset(); }
  SECTION("the server stops") {
    rig.server.stop();
    CHECK(errors_of(client->receive<wire::FetchRequest>(12)).empty());
    CHECK(client->is_disconnected());
  }
  CHECK(fetches_are_waiting(rig, 0));
}

TEST_CASE("kafka server: it may stop, or lose its broker, while a rebalance waits") {
  KafkaRig rig;
  KafkaClient first(rig.server);
  KafkaClient second(rig.server);
  const wire::JoinGroupRequest join{.group = "g",
                                    .session_timeout_ms = long_wait_ms,
                                    .rebalance_timeout_ms = long_wait_ms,
                                    .protocol_type = "test",
                                    .protocols = {{"p", {}}}};
  REQUIRE(first.call(join, 3).error == Code::none);
  second.send(join, 3);
  REQUIRE(comes_true([&] { return rig.broker.groups()->at(0).members.size() == 2; }));

  SECTION("stop") {
    rig.server.stop();
    CHECK(second.is_disconnected());
  }
  SECTION("the broker is closed first") {
    rig.broker.close().value();
    CHECK(stream::is_retriable(second.receive<wire::JoinGroupRequest>(3).error));
    CHECK(errors_of(first.call(produce_of(batch_of("late")))) == std::vector{6});
  }
}

TEST_CASE("kafka server: it advertises the address that it is given") {
  auto broker = memory_broker();
  const auto advertised = [&](const std::string& advertise) {
    const auto server = kafka::Server::start(broker, {"127.0.0.1:0", advertise}).value();
    KafkaClient client(server);
    const auto node = client.call(wire::MetadataRequest{}).brokers.at(0);
    const auto coordinator = client.call(wire::FindCoordinatorRequest{.key = "g"}, 3);
    CHECK((coordinator.host == node.host && coordinator.port == node.port));
    return node.host + " " + (node.port == port_of(server) ? "own" : std::to_string(node.port));
  };
  CHECK(advertised("") == "127.0.0.1 own");
  CHECK(advertised("broker.invalid:19092") == "broker.invalid 19092");
  CHECK(advertised("broker.invalid") == "broker.invalid own");
  CHECK(advertised("[::1]") == "::1 own");
}

TEST_CASE("kafka server: bad options are refused by name") {
  KafkaRig rig;
  const auto refuses = [&](const kafka::ServerOptions& options, const std::string& naming) {
    const auto server = kafka::Server::start(rig.broker, options);
    return !server && server.error().message().find(naming) != std::string::npos;
  };
  const std::string any = "127.0.0.1:0";
  CHECK(refuses({"0.0.0.0:0"}, "insecure"));
  CHECK(refuses({"no port"}, "listen"));
  CHECK(refuses({rig.server.address()}, rig.server.address()));
  CHECK(refuses({any, "0.0.0.0:9092"}, "advertise"));
  CHECK(refuses({any, "host:99999"}, "advertise"));
  CHECK(refuses({any, "PLAINTEXT://host:9092"}, "scheme"));
  CHECK(refuses({.listen = any, .limits = {.request_bytes_max = 0}}, "request_bytes_max"));
}

TEST_CASE("kafka server: it counts requests, bytes, errors and latencies per API") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const auto batch = batch_of("value");
  client.call(produce_of(batch));
  client.call(produce_of(batch, -1, "y"));

  const kafka::Statistics statistics = rig.server.statistics();
  const kafka::ApiStatistics& produce = statistics.apis.at(0);
  CHECK(produce.name == "Produce");
  CHECK(produce.requests == 2);
  CHECK(produce.errors == 1);
  CHECK(produce.request_bytes == 2 * request_frame(produce_of(batch), 11).size());
  CHECK(produce.response_bytes > 0);
  CHECK(std::reduce(produce.latency_buckets.begin(), produce.latency_buckets.end()) == 2);
  CHECK(statistics.apis.at(1).requests == 0);
  CHECK(statistics.connections == 1);
  CHECK(comes_true([&] {
    const kafka::Statistics now = rig.server.statistics();
    return now.request_memory_bytes == 0 && now.response_memory_bytes == 0;
  }));
}

}  // namespace varve::test
