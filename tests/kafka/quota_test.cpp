// The quota APIs, and what a throttled client sees.
#include <bit>
#include <limits>

#include "kafka/rig.hpp"

namespace varve::test {
namespace {

using QuotaEntry = wire::AlterClientQuotasRequest::Entry;

QuotaEntry quota_of(std::vector<wire::QuotaEntityPart> entity,
                    const char* key = "producer_byte_rate", double value = 1e9) {
  return {std::move(entity), {{key, std::bit_cast<wire::Float64Bits>(value)}}};
}

std::vector<int> alter_quotas(KafkaClient& client, std::vector<QuotaEntry> entries,
                              bool validate_only = false) {
  return errors_of(client.call(wire::AlterClientQuotasRequest{std::move(entries), validate_only}));
}

}  // namespace

TEST_CASE("kafka quotas: filters select entities") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  REQUIRE(alter_quotas(client,
                       {quota_of({{"user", "a"}}), quota_of({{"user"}}),
                        quota_of({{"client-id", "c"}, {"user", "a"}}), quota_of({{"client-id"}})})
              .empty());
  // The number of entries, or the negated error.
  const auto count = [&](std::vector<wire::DescribeClientQuotasRequest::Component> parts,
                         bool strict = false) {
    const auto found = client.call(wire::DescribeClientQuotasRequest{std::move(parts), strict});
    return found.entries ? static_cast<int>(found.entries->size()) : -static_cast<int>(found.error);
  };
  CHECK(count({}) == 4);
  CHECK(count({}, true) == 0);
  CHECK(count({{"user", 2}}) == 3);
  CHECK(count({{"user", 2}}, true) == 2);
  CHECK(count({{"user", 1}}) == 1);
  CHECK(count({{"user", 0, "a"}}) == 2);
  CHECK(count({{"user", 0, "a"}, {"client-id", 2}}) == 1);
  CHECK(count({{"ip", 2}}) == 0);
  CHECK(count({{"topic", 2}}) == -35);
  CHECK(count({{"user", 0}}) == -42);
  CHECK(count({{"user", 3}}) == -42);
  CHECK(count({{"user", 2}, {"user", 1}}) == -42);
  CHECK(count({{"user", 2}, {"ip", 2}}) == -42);
}

TEST_CASE("kafka quotas: an invalid entry changes nothing") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  std::vector<QuotaEntry> entries{quota_of({}),
                                  quota_of({{"ip"}}),
                                  quota_of({{"user", ""}}),
                                  quota_of({{"user"}, {"user", "a"}}),
                                  quota_of({{"user", std::string(1025, 'a')}}),
                                  quota_of({{"user"}}, "controller_mutation_rate"),
                                  quota_of({{"user"}})};
  entries.back().changes.push_back({"producer_byte_rate", 0, true});
  for (const double value : {0.0, -1.0, 1.5, 1e19, std::numeric_limits<double>::quiet_NaN()})
    entries.push_back(quota_of({{"user"}}, "consumer_byte_rate", value));
  CHECK(alter_quotas(client, entries) == std::vector(entries.size(), 42));
  CHECK(alter_quotas(client, {quota_of({{"user"}}), quota_of({{"user"}})}, true) ==
        std::vector{42});
  CHECK(rig.server.statistics().quotas == 0);
}

TEST_CASE("kafka quotas: a request may exceed one write, but not the limit") {
  KafkaRig rig({.quotas_max = 300});
  KafkaClient client(rig.server);
  std::vector<QuotaEntry> entries;
  for (int i = 0; i <= 300; ++i)
    entries.push_back(quota_of({{"user", std::to_string(i) + std::string(1000, 'a')}}));
  CHECK(alter_quotas(client, entries) == std::vector{44});
  CHECK(rig.server.statistics().quotas == 300);
  entries[0].changes[0].remove = true;
  CHECK(alter_quotas(client, {entries[0], entries[1]}).empty());
  CHECK(alter_quotas(client, {entries.back()}).empty());
}

TEST_CASE("kafka quotas: a consumer over its rate gets prompt responses without records") {
  const bool per_connection = GENERATE(false, true);
  KafkaRig rig({.bytes_per_second_max = per_connection ? 500U : 0U});
  const auto batch = batch_of(std::string(500'000, 'a'));
  for (int i = 0; i < 2; ++i) KafkaClient(rig.server).call(produce_of(batch));
  KafkaClient client(rig.server);
  if (!per_connection)
    alter_quotas(client, {quota_of({{"client-id", "test"}}, "consumer_byte_rate", 500)});

  const auto first = client.call(fetch_of(0), 12);
  CHECK(records_of(first).size() == batch.size());
  CHECK(first.throttle_ms > 0);
  const auto second = client.call(fetch_of(1, 600'000), 12);
  CHECK(records_of(second).empty());
  CHECK(errors_of(second).empty());
  CHECK(second.throttle_ms > 0);
  CHECK(client.call(wire::HeartbeatRequest{}).throttle_ms == 0);
}

TEST_CASE("kafka quotas: listeners share a quota, and a waiting producer holds no memory") {
  KafkaRig rig;
  const auto other =
      kafka::Server::start(rig.broker, {.listen = "127.0.0.1:0", .listener_name = "b"}).value();
  KafkaClient first(rig.server);
  QuotaEntry quota = quota_of({{"user", "ANONYMOUS"}}, "producer_byte_rate", 1);
  alter_quotas(first, {quota});
  const auto batch = batch_of(std::string(40'000, 'a'));
  CHECK(first.call(produce_of(batch)).throttle_ms > 0);

  KafkaClient second(other);
  // Its own bytes alone would cost a few minutes.
  CHECK(second.call(produce_of(batch_of("small"))).throttle_ms == 3'600'000);
  second.send(produce_of(batch));
  for (int i = 0; i < 5; ++i) CHECK(KafkaClient(other).is_served());
  CHECK(other.statistics().request_memory_bytes < batch.size());
  CHECK(rig.broker.topics()->at(0).partitions.at(0).end == Offset{2});
  quota.changes[0].remove = true;
  alter_quotas(first, {quota});
  CHECK(errors_of(second.receive<wire::ProduceRequest>()).empty());
}

TEST_CASE("kafka quotas: a request whose client has left is stored only with acks=0") {
  const int version = GENERATE(7, 12);
  const auto batch = batch_of(std::string(GENERATE(5'000U, 20'000U), 'a'));
  KafkaRig rig;
  KafkaClient admin(rig.server);
  QuotaEntry quota = quota_of({{"user"}}, "producer_byte_rate", 1);
  alter_quotas(admin, {quota});
  {
    KafkaClient waiting(rig.server);
    KafkaClient unacknowledged(rig.server);
    CHECK(waiting.call(produce_of(batch)).throttle_ms > 0);
    CHECK(unacknowledged.call(produce_of(batch)).throttle_ms > 0);
    unacknowledged.send(produce_of(batch, 0), version);
    waiting.send(produce_of(batch), version);
  }
  REQUIRE(comes_true([&] { return rig.server.statistics().connections_dropped == 1; }));
  quota.changes[0].remove = true;
  alter_quotas(admin, {quota});
  REQUIRE(comes_true([&] { return rig.server.statistics().connections == 1; }));
  CHECK(admin.call(produce_of(batch)).topics.at(0).partitions.at(0).base_offset == 3);
  CHECK(rig.server.statistics().connections_dropped == 1);
}

TEST_CASE("kafka quotas: a tiny share of time slows a client, but does not lock it out") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  alter_quotas(client, {quota_of({{"user"}}, "request_percentage", 1e-12)});
  client.call(wire::MetadataRequest{});
  CHECK(client.call(wire::MetadataRequest{}).throttle_ms > 0);
}

}  // namespace varve::test
