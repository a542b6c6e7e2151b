#include "stream/share/share_partition.hpp"
#include "stream/share_retry_suite.hpp"

namespace varve::stream::suite {
namespace {

TEST_CASE("share groups: a single node delays records and keeps dead letters") {
  Rig rig;
  check_share_delays(rig, *rig.broker);
  check_dead_letters(rig);
  CHECK(rig.service().counters().share_dead_letters == 2);
  CHECK(rig.service().counters().share_records_discarded == 0);
  check_retry_recovery(rig, [&] { rig.cut_power(); });
  rig.clock->advance(1h);
  rig.restart();
  CHECK(ShareWorker(rig, "kept").take() == "1-2x2");
}

TEST_CASE("share groups: the back-off doubles, and a stored delay never grows") {
  Counters counters;
  SharePartition partition(counters, 0, 1);
  const AcquireShares request{.records_max = 1, .locks_max = 9, .deliveries_max = 9};
  const ShareRetry retry{1s, 5s, false, Clock::time_point(1h), 50'000};
  const auto acquires = [&] {
    ShareDemand demand{request, std::make_shared<ShareLock>(ShareLock{"a", 1, {}, 9}), 1};
    return !partition.acquire({{{}, 0, 1}, 1, {{0, 1}}}, demand).empty();
  };
  std::string stored;
  for (const auto delay : {1s, 2s, 4s, 5s}) {
    REQUIRE(acquires());
    CHECK(partition.release_if([](const ShareLock&) { return true; }, retry) == 1);
    std::int64_t last_id = 0;
    stored = partition.begin_save(last_id).head.encode();
    CHECK_FALSE(partition.end_delays(retry.now + delay - 1ms));
    CHECK_FALSE(acquires());
    CHECK(partition.end_delays(retry.now + delay));
  }
  const auto left_at = [&](std::int64_t now_ms) {
    SharePartition loaded(counters, 0, 2);
    loaded.load({ShareHead::decode(stored).value()}, {.now_ms = now_ms});
    return loaded.next_expiry().time_since_epoch() / 1ms;
  };
  CHECK(left_at(52'000) == 3000);
  CHECK(left_at(99'000) == 0);
  CHECK(left_at(0) == 5000);
}

TEST_CASE("share groups: a claim of dead letters expires, and does not outlast a rewind") {
  Counters counters;
  SharePartition partition(counters, 0, 1);
  const AcquireShares request{.records_max = 150, .locks_max = 150, .deliveries_max = 5};
  ShareDemand demand{request, std::make_shared<ShareLock>(ShareLock{"a", 1, {}, 5}), 150};
  partition.acquire({{{}, 0, 1}, 150, {{0, 150}}}, demand);
  REQUIRE(partition.acknowledge("a", {{}, {{0, 150, ShareVerdict::reject}}}, {},
                                {.has_dead_letters = true}) == Errc::none);
  const Clock::time_point now(1h);
  for (const std::size_t count : {100u, 50u, 0u})
    CHECK(partition.claim_dead_letters({}, 0, now).letters.size() == count);
  DeadLetterClaim claim = partition.claim_dead_letters({}, 0, now + ClaimDeadLetters::duration);
  claim.letters.at(0).is_copied = true;
  partition.settle(claim);
  partition.rewind(150);
  claim.letters.at(1).is_copied = true;
  partition.settle(claim);
  CHECK(partition.progress().start == 1);
  CHECK(partition.claim_dead_letters({}, 0, now).letters.size() == 100);
  partition.acquire({{{}, 1, 2}, 10}, demand);  // retention has deleted the records below 10
  CHECK(counters.share_records_discarded == 9);
  CHECK(partition.discard_dead_letters());
  CHECK(partition.progress().start == 150);
  CHECK(counters.share_records_discarded == 149);
}

TEST_CASE("share groups: a dead letter that its topic refuses waits, and others pass it") {
  Rig rig;
  rig.create();
  rig.create("dead", 1, {{"max.message.bytes", "2000"}});
  REQUIRE(rig.produce(batch_of({"deleted", std::string(3000, 'x'), "small"})).status.ok());
  rig.broker->configure_group("t", {{"errors.deadletterqueue.topic.name", "dead"}}).value();
  const ShareWorker a(rig, "t");
  CHECK(a.take() == "0-3x1");
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, 1}).status.ok());
  CHECK(a.say(ShareVerdict::reject, 0, 3) == Errc::none);
  a.session->await_dead_letters(patience);
  CHECK(dead_letters_in(rig, "dead") == Strings{"small|t|0|2|t|1|rejected"});
  CHECK(a.progress().unfinished == 1);
  CHECK(rig.service().counters().share_dead_letter_errors == 1);
  CHECK(rig.service().counters().share_records_discarded == 1);

  REQUIRE(rig.call<Status>(&Catalog::alter_config, AlterConfigRequest{"dead", {}, true}).ok());
  const ShareWorker b(rig, "t", "b");
  REQUIRE(comes_true([&] { return b.finds_nothing() && b.progress().start == 3; }));
  CHECK(dead_letters_in(rig, "dead").size() == 2);
}

TEST_CASE("share groups: refused dead letters in many partitions do not hold back a later one") {
  constexpr std::int32_t last = 24;
  Rig rig;
  rig.create("t", last + 1);
  rig.create("dead", 1, {{"max.message.bytes", "2000"}});
  for (std::int32_t index = 0; index <= last; ++index)
    REQUIRE(rig.produce(batch_of({std::string(index < last ? 3000 : 1, 'x')}), {"t", index})
                .status.ok());
  rig.broker
      ->configure_group("g", {{"errors.deadletterqueue.topic.name", "dead"},
                              {"share.record.lock.duration.ms", "600000"}})
      .value();
  auto consumer = rig.broker->share_consumer({"t"}, {"g"}).value();
  std::vector<Location> jobs;
  while (std::ssize(jobs) <= last)
    jobs.push_back(consumer.next(patience).value().value().location());
  for (const Location& job : jobs) CHECK(consumer.acknowledge(job, Disposition::reject));
  REQUIRE(comes_true([&] {
    return !consumer.next(0ms).value() && rig.service().counters().share_dead_letters == 1;
  }));
  CHECK(dead_letters_in(rig, "dead") == Strings{"x|t|24|0|g|1|rejected"});
}

TEST_CASE("share groups: a consumer that closes copies its dead letters, but not in a circle") {
  Rig rig;
  rig.create();
  rig.create("dead");
  const Header headers[] = {{"trace", bytes("7")}, {"__dlq.errors.topic", bytes("earlier")}};
  const Record record{bytes("k"), bytes("v"), headers};
  REQUIRE(rig.produce(encode_batch({&record, 1}, rig.clock->now()).value()).status.ok());
  rig.broker->configure_group("g", {{"errors.deadletterqueue.topic.name", "dead"}}).value();
  for (const char* topic : {"t", "dead"}) {
    auto consumer = rig.broker->share_consumer({topic}, {"g"}).value();
    const SharedMessage job = consumer.next(patience).value().value();
    CHECK(text(job.record.key.value()) == "k");
    CHECK(consumer.acknowledge(job.location(), Disposition::reject));
  }
  CHECK(dead_letters_in(rig, "dead") == Strings{"v|7|t|0|0|g|1|rejected"});
}

}  // namespace
}  // namespace varve::stream::suite
