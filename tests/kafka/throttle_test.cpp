// Rate limits and quotas, on a simulated clock.
#include "kafka/throttle.hpp"

#include "kafka/rig.hpp"
#include "stream/api/service.hpp"

namespace varve::test {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using kafka::QuotaKind;
using kafka::Throttle;
using kafka::Traffic;

const kafka::QuotaName each_name{kafka::QuotaName::Form::fallback};
kafka::QuotaName exact_name(const char* name) { return {kafka::QuotaName::Form::exact, name}; }

struct ThrottleRig {
  void set(const kafka::QuotaEntity& entity, QuotaKind kind, std::optional<double> value) const {
    const auto write = [&](const auto& done) {
      catalog.write_values("quotas", {kafka::QuotaTable::encode(entity, kind, value)}, done);
    };
    REQUIRE(stream::wait_for<stream::Status>(write).ok());
  }
  Throttle connect(const kafka::Limits& limits = {}) { return {limits, quotas, now}; }
  bool may_start(Throttle& throttle, Traffic traffic, std::size_t size) const {
    throttle.identify("alice", bytes(head).subspan(4), now);
    return throttle.delay(traffic, size, now).count() == 0;
  }
  // Starts a Produce request unless it has to wait.
  bool produce(Throttle& throttle, std::size_t size) const {
    if (!may_start(throttle, Traffic::produce, size)) return false;
    throttle.start(Traffic::produce, now);
    return true;
  }

  stream::Broker broker = memory_broker();
  stream::Catalog& catalog = broker.service()->catalog();
  kafka::ClientQuotas quotas{catalog};
  Throttle::Time now{1h};
  const std::string head = request_frame(wire::MetadataRequest{}, 1);
};

}  // namespace

TEST_CASE("kafka quotas: version 1 of the stored form is read and written", "[golden]") {
  const stream::KeyValue golden{"\2\0\3bob\1\0\0\0\22consumer_byte_rate"s,
                                "\1\x40\x90\0\0\0\0\0\0"s};
  const kafka::QuotaEntity entity{exact_name("bob"), each_name};
  const auto encoded = kafka::QuotaTable::encode(entity, QuotaKind::fetch, 1024);
  CHECK((encoded.key == golden.key && encoded.value == golden.value));
  const auto entries_of = [](const stream::KeyValue& one) {
    return kafka::QuotaTable(std::vector{one}).entries();
  };
  CHECK(entries_of(golden).at(entity).at(QuotaKind::fetch) == 1024);
  CHECK(entries_of({golden.key, '\2' + golden.value->substr(1)}).empty());
  for (std::size_t size = 0; size < golden.key.size(); ++size)
    CHECK(entries_of({golden.key.substr(0, size), golden.value}).empty());
}

TEST_CASE("kafka quotas: the most specific one applies, and decides who shares it") {
  ThrottleRig rig;
  const auto bucket = [&](const char* user, const char* client) {
    return rig.quotas.bucket(QuotaKind::produce, user, client, rig.now);
  };
  const auto user = exact_name("alice");
  const auto client = exact_name("app");
  rig.set({user, client}, QuotaKind::fetch, 99);
  CHECK(bucket("alice", "app") == nullptr);
  const kafka::QuotaEntity ascending[] = {
      {{}, each_name},     {{}, client}, {each_name, {}},   {each_name, each_name},
      {each_name, client}, {user, {}},   {user, each_name}, {user, client}};
  double rate = 0;
  for (const kafka::QuotaEntity& entity : ascending) {
    rig.set(entity, QuotaKind::produce, ++rate);
    const auto own = bucket("alice", "app");
    CHECK(own->rate() == rate);
    CHECK((own == bucket("bob", "app")) == (entity.user == kafka::QuotaName{}));
    CHECK((own == bucket("alice", "other")) == (entity.client == kafka::QuotaName{}));
  }
}

TEST_CASE("kafka throttle: connections share a quota evenly, and no fetch waits long") {
  const Traffic traffic = GENERATE(Traffic::produce, Traffic::fetch);
  const bool fetches = traffic == Traffic::fetch;
  constexpr std::size_t batch = 3000;
  ThrottleRig rig;
  rig.set({exact_name("alice")}, fetches ? QuotaKind::fetch : QuotaKind::produce, 1000);
  struct Client {
    Throttle throttle;
    Throttle::Time answered;
    int batches = 0;
  };
  std::vector<Client> clients(4, {rig.connect(), rig.now});
  for (const auto end = rig.now + 120s; rig.now < end; rig.now += 100ms) {
    for (Client& client : clients) {
      if (!rig.may_start(client.throttle, traffic, fetches ? 100 : batch)) continue;
      const std::int32_t allowed = client.throttle.start(traffic, rig.now).records_bytes_max;
      if (fetches) REQUIRE((allowed <= 1000 && rig.now - client.answered < 1s));
      client.answered = rig.now;
      client.batches += allowed > 0 ? 1 : 0;
      client.throttle.charge_response(traffic, fetches && allowed > 0 ? batch : 100, rig.now);
    }
  }
  for (const Client& client : clients) {
    CHECK(client.batches >= 9);
    CHECK(client.batches <= 12);
  }
}

TEST_CASE("kafka throttle: a debt survives a reconnection, but not a higher quota") {
  ThrottleRig rig;
  rig.set({each_name}, QuotaKind::produce, 10);
  {
    Throttle first = rig.connect();
    CHECK(rig.may_start(first, Traffic::produce, 100'000));
    first.start(Traffic::produce, rig.now);
    first.close(rig.now);
  }
  rig.now += 1min;
  Throttle second = rig.connect();
  CHECK_FALSE(rig.may_start(second, Traffic::produce, 1));
  SECTION("raised") { rig.set({each_name}, QuotaKind::produce, 1e6); }
  SECTION("removed") { rig.set({each_name}, QuotaKind::produce, std::nullopt); }
  rig.may_start(second, Traffic::produce, 1);
  rig.now += Throttle::hold_max;
  CHECK(rig.may_start(second, Traffic::produce, 1));
}

TEST_CASE("kafka throttle: a request that never arrives in full costs nothing") {
  ThrottleRig rig;
  rig.set({each_name}, QuotaKind::produce, 10);
  Throttle first = rig.connect();
  Throttle second = rig.connect();
  CHECK(rig.may_start(first, Traffic::produce, 100'000));
  first.close(rig.now);
  CHECK(rig.produce(second, 1));
  CHECK(second.advice(Traffic::produce, 0, rig.now) == 0s);
}

TEST_CASE("kafka throttle: a producer is served at once, and then waits as long as it was told") {
  ThrottleRig rig;
  rig.set({each_name}, QuotaKind::produce, 1000);
  std::vector<Throttle> producers(1000, rig.connect());
  auto pause = 0s;
  for (Throttle& producer : producers) {
    REQUIRE(rig.produce(producer, 1000));
    REQUIRE(producer.advice(Traffic::produce, 0, rig.now) == pause++);
  }
  for (std::size_t i = 0; i + 1 < producers.size(); ++i, rig.now += 1s) {
    REQUIRE(rig.produce(producers[i], 1000));
    REQUIRE(rig.may_start(producers[i], Traffic::other, 1000));
    REQUIRE_FALSE(rig.produce(producers[i + 1], 1000));
  }
}

TEST_CASE("kafka throttle: a request that is given up while it waits costs nothing") {
  ThrottleRig rig;
  rig.set({each_name}, QuotaKind::produce, 10);
  Throttle first = rig.connect();
  CHECK(rig.produce(first, 100));
  CHECK_FALSE(rig.produce(first, 100'000));
  first.close(rig.now);
  Throttle second = rig.connect();
  CHECK(rig.produce(second, 10));
  CHECK(second.advice(Traffic::produce, 0, rig.now) == 10s);
}

TEST_CASE("kafka throttle: a connection for each request gains only a minute's worth") {
  ThrottleRig rig;
  rig.set({each_name}, QuotaKind::produce, 1000);
  const auto produce_until_held = [&] {
    int count = 0;
    for (; count < 1000; ++count) {
      Throttle throttle = rig.connect();
      const bool started = rig.produce(throttle, 1000);
      throttle.close(rig.now);
      if (!started) break;
    }
    return count;
  };
  CHECK(produce_until_held() == 62);  // with the burst, and the request that exceeds the limit
  rig.now += 10s;
  CHECK(produce_until_held() == 10);
  rig.now += 1h;
  CHECK(produce_until_held() == 62);
}

TEST_CASE("kafka throttle: the request rate delays every kind of request") {
  ThrottleRig rig;
  const Traffic traffic = GENERATE(Traffic::produce, Traffic::fetch, Traffic::other);
  Throttle throttle = rig.connect({.requests_per_second_max = 4});
  int started = 0;
  for (int second = 0; second < 5; ++second, rig.now += 1s)
    for (; started < 100 && rig.may_start(throttle, traffic, 1); ++started)
      throttle.start(traffic, rig.now);
  CHECK(started == 21);
}

}  // namespace varve::test
