#include "stream/share/acquired_records.hpp"
#include "stream/share/share_partition.hpp"
#include "stream/share_suite.hpp"

namespace varve::stream::suite {
namespace {

TEST_CASE("share groups: a single node follows the rules") {
  Rig rig;
  rig.create();
  check_share_groups(rig, *rig.broker);
  CHECK(rig.service().counters().share_records_discarded == 2);
}

TEST_CASE("share groups: acknowledgements and delivery counts survive a power cut") {
  Rig rig;
  check_share_recovery(rig, [&] { rig.cut_power(); });
}

TEST_CASE("share groups: a failing disk uses up no deliveries") {
  Rig rig([](BrokerOptions& options) { options.journal_bytes = 0; });
  enqueue_records(rig, "t", 2);
  const ShareWorker a(rig, "t");
  CHECK(a.take(1) == "0-1x1");
  rig.volume->folder("_groups")->inject({.times = 1'000'000});
  for (int i = 0; i < 6; ++i) CHECK(a.take() == "coordinator_not_available");
  for (int i = 0; i < 2; ++i)
    CHECK(a.say(ShareVerdict::accept, 0, 1) == Errc::coordinator_not_available);
  rig.volume->clear_faults();
  CHECK(a.take() == "1-2x1");
}

TEST_CASE("share groups: new records of a log that has become shorter are delivered") {
  Rig rig;
  enqueue_records(rig, "t", 3);
  const ShareWorker a(rig, "t");
  CHECK(a.take() == "0-3x1");
  CHECK(a.say(ShareVerdict::accept, 0, 2) == Errc::none);
  rig.broker.reset();
  const std::string folder = "t-0." + to_text(a.id.topic);
  rig.volume->remove(folder).value();
  rig.volume->open(folder, true).value();
  rig.restart();
  enqueue_records(rig, "t", 4);
  rig.cut_power();
  CHECK(ShareWorker(rig, "t").take() == "0-4x1");
}

TEST_CASE("share groups: gaps are passed, locks renewed, and reads from before a rewind ignored") {
  Counters counters;
  SharePartition partition(counters, 0, 1);
  const AcquireShares request{.records_max = 3, .locks_max = 10, .deliveries_max = 5};
  const auto acquire = [&](const ShareOffer& offer) {
    ShareDemand demand{request, std::make_shared<ShareLock>(ShareLock{"a", 1, {}, 5}), 3};
    return partition.acquire(offer, demand);
  };
  const ShareOffer offer{{{}, 0, 1}, 9000, {{5, 7}, {5000, 5004}, {6000, 6001}}};
  CHECK(acquire(offer) == std::vector<ShareRange>{{5, 7, 1}, {5000, 5004, 1}});
  CHECK(partition.position({}, 10, 10).offset == 6000);
  const Clock::time_point later(1h);
  CHECK(partition.acknowledge("a", {{}, {{6, 7, ShareVerdict::renew}}}, later) == Errc::none);
  CHECK(partition.release_if([&](const ShareLock& lock) { return lock.until < later; }) == 5);
  // Compaction has removed the released records meanwhile.
  CHECK(acquire({{{}, 5, 1}, 6001, {{6000, 6001}}}) == std::vector<ShareRange>{{6000, 6001, 1}});
  CHECK(partition.progress().unfinished == 2);
  partition.rewind(0);
  CHECK(acquire(offer).empty());
}

TEST_CASE("share groups: a consumer finishes the offsets that a compacted batch lacks") {
  BatchBuilder builder;
  for (const std::int32_t delta : {0, 2, 6}) builder.add_at(delta, {}, {});
  AcquiredRecords records("t", {.acquired = {{1, 5, 3}}, .batches = builder.finish().value()});
  std::vector<ShareVerdicts> verdicts;
  CHECK(records.next(verdicts).value()->record.offset.value == 2);
  CHECK_FALSE(records.next(verdicts).value());
  std::vector<ShareRange> gaps;
  gaps.reserve(verdicts.size());
  for (const auto& one : verdicts) gaps.push_back({one.ranges[0].begin, one.ranges[0].end});
  CHECK(gaps == std::vector<ShareRange>{{1, 2}, {3, 5}});
}

TEST_CASE("share groups: only the records that a consumer has returned count as delivered") {
  Rig rig;
  enqueue_records(rig, "t", 4);
  CHECK(code_of(rig.broker->share_consumer({"t"}, {})) == Errc::invalid_group_id);
  rig.broker->configure_group("t", {{"share.redelivery.backoff.ms", "0"}}).value();
  auto consumer = rig.broker->share_consumer({"t"}, {"t"}).value();
  const Location first = consumer.next(patience).value()->location();
  CHECK(consumer.acknowledge(first));
  CHECK(code_of(consumer.acknowledge(first)) == Errc::invalid_record_state);
  CHECK(consumer.next(patience).value());
  consumer = rig.broker->share_consumer({"t"}, {"t"}).value();
  CHECK(ShareWorker(rig, "t").take() == "1-2x2 2-4x1");
  auto waiting = std::async(std::launch::async, [&] { return code_of(consumer.next(patience)); });
  REQUIRE(comes_true([&] { return rig.service().counters().fetches_waiting == 1; }));
  rig.broker.reset();
  CHECK(waiting.get() == Errc::broker_not_available);
}

TEST_CASE("share groups: a large group divides the partitions, within the limits") {
  Rig rig([](BrokerOptions& options) {
    options.groups.members_max = 20;
    options.groups.share_partitions_max = 9;
    options.groups.groups_max = 2;
  });
  rig.create("t", 5);
  const auto join = [&](const char* group, int member) {
    return rig.ask(ShareHeartbeat{group, std::to_string(member), 0, Strings{"t"}, 10min});
  };
  for (int member = 0; member < 20; ++member) REQUIRE(join("g", member).status.ok());
  std::vector<int> readers(5);
  for (int member = 0; member < 20; ++member) {
    const ShareAssignment assigned = join("g", member).assignment.value();
    for (const std::int32_t i : assigned.at(0).partitions) ++readers[static_cast<std::size_t>(i)];
  }
  CHECK(readers == std::vector{7, 7, 6, 7, 7});
  CHECK(join("g", 20).status.code == Errc::group_max_size_reached);
  CHECK(join("h", 0).status.message.ends_with("groups.share_partitions_max"));
  // Without a member it would be evicted.
  REQUIRE(rig.ask(ShareHeartbeat{"h", "0", 0, Strings{"absent"}, 10min}).status.ok());
  CHECK(join("i", 0).status.message.ends_with("groups.groups_max"));
  CHECK(rig.ask(ShareHeartbeat{"g", "0", 999}).status.code == Errc::fenced_member_epoch);
  CHECK(rig.ask(ShareHeartbeat{"g", "other", 1}).status.code == Errc::unknown_member_id);
}

TEST_CASE("share groups: settings are checked and stored") {
  Rig rig;
  const std::string reset = "share.auto.offset.reset";
  for (const char* bad : {"", "none", "by_duration:P", "by_duration:PT-1S", "by_duration:P1H"})
    CHECK(configure_group(rig, "t", {{reset, bad}}) == Errc::invalid_config);
  for (const char* name : {"unknown", "share.delivery.count.limit", "share.isolation.level"})
    CHECK(configure_group(rig, "t", {{name, "1"}}) == Errc::invalid_config);
  CHECK(configure_group(rig, "t", {{"share.session.timeout.ms", "5000"}}) == Errc::invalid_config);
  CHECK(configure_group(rig, "t", {{reset, "by_duration:P1DT1M0.5S"}}) == Errc::none);
  rig.cut_power();
  CHECK(group_settings(rig.service().catalog(), "t").start == 86'460'500);
  enqueue_records(rig, "t", 2);
  const Record recent{};
  REQUIRE(rig.produce(encode_batch({&recent, 1}, rig.clock->now() - 1h).value()).status.ok());
  CHECK(ShareWorker(rig, "t").take() == "2-3x1");
  rig.broker->configure_group("t", {}, {reset}).value();
  CHECK(configured_groups(rig.service().catalog()).empty());
}

}  // namespace
}  // namespace varve::stream::suite
