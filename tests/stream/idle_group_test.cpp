#include "stream/group/offsets_log.hpp"
#include "stream/group/packed_offsets.hpp"
#include "stream/idle_group_suite.hpp"

namespace varve::stream {
namespace {

suite::IdleGroupRig idle_rig(Rig& rig) {
  return {rig, *rig.clock, [&rig] { rig.cut_power(); },
          [&rig] { return rig.service().counters(); }};
}

TEST_CASE("idle groups: packed offsets keep every field, and damage is refused") {
  std::mt19937_64 random(1);
  const auto any = [&] { return static_cast<std::int64_t>(random()) >> (random() % 64); };
  std::map<TopicPartition, StoredOffset> offsets;
  for (int i = 0; i < 200; ++i) {
    const auto topic = static_cast<std::uint8_t>(random() % 5);
    offsets[{std::string(topic + 1, 't'), static_cast<std::int32_t>(random() >> 33)}] = {
        Uuid{topic},
        any(),
        static_cast<std::int32_t>(any()),
        any(),
        std::string(random() % 3, 'm'),
        std::max<std::int64_t>(any(), -1),
        random() % 2 == 0};
  }
  const std::string packed = pack_offsets(offsets);
  std::size_t count = 0;
  const OffsetVisitor compare = [&](const TopicPartition& partition, const StoredOffset& stored) {
    count += offsets.at(partition).encode() == stored.encode() ? 1U : 0U;
    return true;
  };
  CHECK(visit_packed_offsets(packed, compare));
  CHECK(count == offsets.size());
  for (const std::string& bad : {std::string(), packed.substr(0, packed.size() - 1),
                                 "\2" + packed.substr(1), packed + "\x10\1\1\1\1"})
    CHECK_FALSE(visit_packed_offsets(bad, compare));
}

TEST_CASE("idle groups: a packed group looks as before") {
  Rig rig(suite::set_quick_expiry);
  suite::check_packed_group_is_unchanged(idle_rig(rig));
}

TEST_CASE("idle groups: changes of a packed group outlast a power loss") {
  Rig rig(suite::set_quick_expiry);
  suite::check_packed_group_changes(idle_rig(rig));
}

TEST_CASE("idle groups: a rewind reaches packed groups") {
  Rig rig(suite::set_quick_expiry);
  suite::check_packed_groups_are_rewound(idle_rig(rig));
}

TEST_CASE("idle groups: only a certain loss unpacks offsets that were always beyond the end") {
  Rig rig(suite::set_quick_expiry);
  rig.create();
  REQUIRE(rig.commit({"g"}, 9) == Errc::none);
  idle_rig(rig).await_packing();
  rig.options.expiration_interval = 1h;
  rig.restart();
  RewindOffsets request{{"t", 0}, rig.service().catalog().topic("t")->id, 0};
  REQUIRE(rig.ask(request) == Errc::none);
  CHECK(rig.service().counters().group_memory_bytes < 1200);
  request.loss = RewindOffsets::Loss::certain;
  REQUIRE(rig.ask(request) == Errc::none);
  CHECK(suite::offsets_of(rig, "g") == "0");
}

TEST_CASE("idle groups: only groups whose records are all deleted are evicted") {
  Rig rig(suite::set_small_group_memory);
  suite::check_idle_groups_are_evicted(idle_rig(rig));
}

TEST_CASE("idle groups: nothing is evicted far from the limit") {
  Rig rig(suite::set_quick_expiry);
  rig.create();
  rig.produce(batch_of({"a"}));
  REQUIRE(rig.commit({"overtaken"}, 0) == Errc::none);
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, 1}).status.ok());
  idle_rig(rig).await_packing();
  REQUIRE(rig.commit({"next"}, 1) == Errc::none);
  idle_rig(rig).await_packing();
  CHECK(suite::offsets_of(rig, "overtaken") == "0");
}

// A 32nd of the memory and of the groups that docs/operations/disk-space.md promises for 2 GiB.
TEST_CASE("idle groups: default budgets hold 100,000 groups of 50 partitions in 2 GiB") {
  Rig rig([](BrokerOptions& options) {
    options.memory_bytes = 64u << 20;
    options.node_partitions_max = 50;
  });
  CHECK(rig.options.groups.groups_max / 10 * 6 >= 100'000);
  rig.create("t", 50);
  for (int i = 0; i < 100'000 / 32; ++i) {
    rig.clock->advance(10s);
    const std::string name = fmt::format("console-consumer-{:019}", i);
    REQUIRE(rig.ask(suite::commit_of_all(name, 50, 1'000'000'000 + i)).error == Errc::none);
  }
  CHECK(rig.service().counters().groups == 100'000 / 32);
}

TEST_CASE("idle groups: a burst of new groups is packed without waiting") {
  Rig rig([](BrokerOptions& options) { options.groups.memory_bytes = 8u << 20; });
  rig.create("t", 10);
  for (int i = 0; i < 2000; ++i) {
    const CommitOffsets commit = suite::commit_of_all(fmt::format("g{}", i), 10, 0);
    REQUIRE(comes_true([&] { return rig.ask(commit).error == Errc::none; }));
  }
  CHECK(rig.service().counters().groups == 2000);
}

TEST_CASE("idle groups: packed offsets expire one by one") {
  Rig rig([](BrokerOptions& options) {
    suite::set_quick_expiry(options);
    options.groups.offset_retention = 7 * 24h;
  });
  rig.create("t", 3);
  rig.commit({"g"}, 1, {"t", 0});
  rig.ask(CommitOffsets{.member = {"g"}, .offsets = {{{"t", 1}, 2}}, .retention = 48h});
  rig.clock->advance(24h);
  rig.commit({"g"}, 3, {"t", 2});
  idle_rig(rig).await_packing();
  for (const auto& step : {std::pair(24h, "1,3"), {5 * 24h, "3"}, {24h, ""}}) {
    rig.clock->advance(step.first);
    REQUIRE(comes_true([&] { return suite::offsets_of(rig, "g") == step.second; }));
    idle_rig(rig).await_packing();
    rig.cut_power();
    CHECK(suite::offsets_of(rig, "g") == step.second);
  }
  CHECK(suite::group_count(rig) == 0);
}

TEST_CASE("idle groups: a failed packing or deletion loses nothing, and is repeated") {
  Rig rig(suite::set_quick_expiry);
  rig.create();
  REQUIRE(rig.commit({"packed"}, 0) == Errc::none);
  idle_rig(rig).await_packing();
  REQUIRE(rig.commit({"g"}, 0) == Errc::none);
  for (const char* name : {"_groups", "_journal"})
    rig.volume->folder(name)->inject({.times = UINT32_MAX});
  rig.clock->advance(2min);
  CHECK(rig.ask(DeleteGroup{"packed"}) == Errc::coordinator_not_available);
  const std::uint64_t errors = rig.service().counters().storage_errors;
  REQUIRE(comes_true([&] { return rig.service().counters().storage_errors > errors; }));
  rig.volume->clear_faults();
  idle_rig(rig).await_packing(740);
  rig.cut_power();
  CHECK(suite::offsets_of(rig, "g") == "0");
  CHECK(suite::offsets_of(rig, "packed") == "0");
  CHECK(rig.ask(DeleteGroup{"packed"}) == Errc::none);
}

TEST_CASE("idle groups: the offsets topic has packed groups, within its memory") {
  Rig rig(suite::set_quick_expiry);
  rig.create();
  rig.commit({"g"}, 0);
  idle_rig(rig).await_packing();
  std::int64_t position = 0;
  CHECK(values_in(rig.ask(FetchOffsetsTopic{position}), position).size() == 1);
  REQUIRE(rig.ask(DeleteGroup{"g"}) == Errc::none);
  CHECK(values_in(rig.ask(FetchOffsetsTopic{position}), position) == Strings{"null"});

  OffsetsLog log(0, 2 * OffsetsLog::memory_bytes({"k", "v"}));
  for (const char* name : {"a", "b", "c"}) log.append({name, name});
  position = 0;
  CHECK(values_in(log.read(0, 1000), position) == Strings{"b", "c"});
}

}  // namespace
}  // namespace varve::stream
