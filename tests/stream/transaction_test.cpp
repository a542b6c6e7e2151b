#include "stream/transaction_suite.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

using Client = TransactionalClient;

TEST_CASE("transactions: read-committed consumers see only what is committed and stable") {
  Rig rig;
  suite::check_isolation(rig, [&] {
    SECTION("running") {}
    SECTION("restarted") { rig.restart(); }
    SECTION("power cut") { rig.cut_power(); }
  });
}

TEST_CASE("transactions: requests out of turn are refused, and repeated ones succeed") {
  Rig rig;
  suite::check_out_of_turn(rig);
}

TEST_CASE("transactions: a new producer or the timeout aborts and fences the old one") {
  Rig rig;
  suite::check_fencing(rig, [&] {
    rig.clock->advance(11min);
    rig.cut_power();
  });
}

TEST_CASE("transactions: only an unused id gets epoch 0") {
  Rig rig;
  suite::check_used_ids(rig, [&] { rig.cut_power(); });
}

TEST_CASE("transactions: a commit of version 2 can be repeated in version 1") {
  Rig rig;
  suite::check_repeated_commit(rig, [&] { rig.cut_power(); });
}

TEST_CASE("transactions: a decided transaction completes although a marker failed") {
  Rig rig;
  rig.create("t", 2);
  Client client(rig, "id");
  client.write("a", 0);
  client.write("b", 1);
  rig.volume->folder("t-1")->inject({.ops = {StorageOp::sync}, .times = 1'000'000});
  CHECK(client.end(true) == Errc::none);
  CHECK(client.add(0) == Errc::concurrent_transactions);
  SECTION("the disk recovers") { rig.volume->clear_faults(); }
  SECTION("power cut") { rig.cut_power(); }
  REQUIRE(comes_true([&] { return client.state() == TransactionState::complete_commit; }));
  CHECK(rig.read() == Strings{"a"});
  CHECK(rig.read(Isolation::read_committed, {"t", 1}) == Strings{"b"});
}

TEST_CASE("transactions: one that the coordinator has lost does not block consumers") {
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  rig.create();
  REQUIRE(rig.commit({"g"}, 0) == Errc::none);
  Client client(rig, "id");
  client.write("orphan");
  client.commit_offset(1);
  rig.produce(batch_of({"after"}));
  rig.broker.reset();
  rig.volume->remove("_transactions").value();
  rig.volume->open("_transactions", true).value();
  rig.restart();
  CHECK(rig.read() == Strings{"after"});
  CHECK(events->count("orphan_offset_deleted") == 1);
  CHECK(rig.committed("g").error == Errc::none);
  CHECK(rig.committed("g").offset == 0);
}

TEST_CASE("transactions: an idle id expires, and an open transaction does not") {
  Rig rig([](BrokerOptions& options) { options.expiration_interval = 5ms; });
  rig.create();
  Client idle(rig, "idle");
  Client busy(rig, "busy");
  busy.write("a");
  rig.clock->advance(8 * 24h);
  CHECK(comes_true([&] { return rig.service().ask(ListTransactions{}).items.size() == 1; }));
  CHECK(idle.add(0) == Errc::invalid_producer_id_mapping);
  CHECK(idle.end(true) == Errc::producer_fenced);
  CHECK(busy.end(true) == Errc::none);
  CHECK(rig.read() == Strings{"a"});
}

// A record's key is the first character of its value.
TEST_CASE("compaction: aborted and open transactions supersede nothing") {
  Rig rig;
  rig.create("t", 1, {{"segment.bytes", "16384"}});
  Client client(rig, "id");
  const std::string filler(7000, 'f');
  const auto fill = [&] {
    for (int i = 0; i < 6; ++i) rig.produce(batch_of({filler}));
  };
  const auto kept = [&](Isolation isolation) {
    Strings values = rig.read(isolation);
    std::erase(values, filler);
    return values;
  };
  rig.produce(batch_of({"a1", "b1", "c1"}));
  client.write("b2");
  client.end(true);
  client.write("a-aborted");
  client.end(false);
  fill();
  client.write("c-open");
  fill();
  const TopicConfig compact{{"cleanup.policy", "compact"},
                            {"min.cleanable.dirty.ratio", "0"},
                            {"segment.bytes", "16384"}};
  rig.broker->alter_topic("t", {.config = compact}).value();
  CHECK(comes_true([&] {
    return kept(Isolation::read_uncommitted) == Strings{"a1", "c1", "b2", "c-open"};
  }));

  client.end(true);
  CHECK(comes_true([&] {
    return kept(Isolation::read_committed) == Strings{"a1", "b2", "c-open"};
  }));
  rig.broker.reset();
  rig.volume->remove("_producers").value();
  rig.restart();
  CHECK(kept(Isolation::read_committed) == Strings{"a1", "b2", "c-open"});
  CHECK(rig.fetch(0).last_stable_offset == rig.fetch(0).high_watermark);
}

TEST_CASE("compaction: a consumer reaches the end although the last records are gone") {
  Rig rig;
  rig.create(
      "t", 1,
      {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "10"}, {"segment.ms", "10"}});
  const Record records[] = {{bytes("a"), bytes("a1")}, {bytes("b"), bytes("b1")}, {bytes("b")}};
  rig.produce(encode_batch(records, {}).value());
  rig.clock->advance(1s);
  REQUIRE(comes_true([&] { return rig.read() == Strings{"a1", "null"}; }));

  rig.broker.reset();
  rig.clock->advance(25h);
  Log::open(rig.volume->folder("t-0"),
            {.segment_bytes = 65536, .environment = rig.clock, .codecs = {batch_codec()}})
      .value()
      .compact()
      .value();
  rig.restart();
  CHECK(rig.read() == Strings{"a1"});
  std::int64_t next = 1;
  CHECK(values_in(rig.fetch(1), next).empty());
  CHECK(next == 3);
}

}  // namespace
}  // namespace varve::stream
