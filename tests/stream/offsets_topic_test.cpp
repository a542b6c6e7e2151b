// The coordinator's state as __consumer_offsets.
#include "stream/format/wire.hpp"
#include "stream/group/offsets_log.hpp"
#include "stream/rig.hpp"

namespace varve::stream {
namespace {

// "GROUP=OFFSET" for each commit from `position` on, which it advances.
Strings published_commits(const FetchedPartition& fetched, std::int64_t& position) {
  REQUIRE(fetched.status.ok());
  Strings all;
  FetchedRecords records(fetched, position);
  while (const auto record = records.next().value()) {
    WireReader key(text(record->key.value()).substr(2));
    const std::string value =
        record->value ? std::to_string(WireReader(text(*record->value).substr(2)).i64()) : "";
    all.push_back(key.string16() + "=" + value);
  }
  position = records.next_offset();
  return all;
}

TEST_CASE("offsets topic: a reader gets the state and its changes, also across a restart") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"a", "b", "c"}));
  std::int64_t position = 0;
  const auto next = [&] {
    return published_commits(rig.ask(FetchOffsetsTopic{position}), position);
  };
  rig.commit({"g"}, 1);
  CHECK(next() == Strings{"g=1"});
  rig.commit({"g"}, 2);
  rig.commit({"h"}, 1);
  rig.commit({"g"}, 3);
  CHECK(next() == Strings{"h=1", "g=3"});
  CHECK(rig.ask(SeekOffsetsTopic{}).offset == position);
  CHECK(rig.ask(FetchOffsetsTopic{position + 1}).status.code == Errc::offset_out_of_range);
  rig.ask(DeleteGroup{"h"});
  CHECK(next() == Strings{"h="});

  rig.clock->advance(-1h);
  rig.restart();
  CHECK(next() == Strings{"g=3"});
  auto waiting = rig.send(FetchOffsetsTopic{.offset = position, .wait = 1h});
  rig.broker->remove_topic("t").value();
  CHECK(published_commits(waiting.get(), position) == Strings{"g="});
}

TEST_CASE("offsets topic: a transaction's offsets appear only when it commits") {
  Rig rig;
  rig.create();
  CHECK(rig.ask(SeekOffsetsTopic{}).offset == 0);
  for (const bool commit : {false, true}) {
    const TransactionRef transaction{"id", rig.init("id")};
    REQUIRE(rig.ask(AddOffsetsToTransaction{transaction, "g"}) == Errc::none);
    rig.ask(CommitOffsets{{"g"}, {{{"t", 0}, commit ? 2 : 1}}, "id", transaction.producer});
    CHECK(rig.ask(FetchOffsetsTopic{}).batches.empty());
    REQUIRE(rig.ask(EndTransaction{transaction, commit}) == Errc::none);
  }
  std::int64_t position = 0;
  CHECK(published_commits(rig.ask(FetchOffsetsTopic{.wait = 1min}), position) == Strings{"g=2"});
}

TEST_CASE("offsets topic: a wait ends at its deadline, on request and with the broker") {
  Rig rig;
  CHECK(rig.ask(FetchOffsetsTopic{.wait = 1ms}).status.ok());
  const FetchOffsetsTopic request{.wait = 1h, .interruption = std::make_shared<Interruption>()};
  auto waiting = rig.send(request);
  request.interruption->request();
  CHECK(waiting.get().status.ok());
  CHECK(rig.ask(request).status.ok());
  waiting = rig.send(FetchOffsetsTopic{.wait = 1h});
  rig.broker.reset();
  CHECK(waiting.get().status.code == Errc::not_coordinator);
}

TEST_CASE("offsets topic: the log limits its batches and its tombstones") {
  OffsetsLog log(100);
  CHECK_FALSE(log.append({"unknown"}));
  log.append({"kept", "v", 5});
  for (const char letter : {'a', 'b', 'c'}) {
    const std::string key(OffsetsLog::tombstone_bytes_max / 3, letter);
    log.append({key, "v", 6});
    log.append({key, std::nullopt, 7});
  }
  CHECK(log.read(0, 0).batches.size() < 100);
  CHECK(log.seek(5).offset == 100);
  CHECK(log.seek(6).offset == 104);
  CHECK(log.seek(8).offset == -1);
  CHECK(log.seek(ListOffset::max_timestamp).timestamp == 7);
}

}  // namespace
}  // namespace varve::stream
