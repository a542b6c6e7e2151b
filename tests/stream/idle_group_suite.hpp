// Rules for groups that are no longer used, which hold on a single node and in a cluster.
#pragma once

#include <fmt/format.h>

#include "stream/group_suite.hpp"

namespace varve::stream::suite {

inline void set_quick_expiry(BrokerOptions& options) { options.expiration_interval = 20ms; }

// Room for about 20 packed groups of a large family.
inline void set_small_group_memory(BrokerOptions& options) {
  set_quick_expiry(options);
  options.groups.memory_bytes = 20'000;
}

inline CommitOffsets commit_of_all(const std::string& group, std::int32_t partitions,
                                   std::int64_t offset) {
  CommitOffsets request{{group}};
  for (std::int32_t i = 0; i < partitions; ++i) request.offsets.push_back({{"t", i}, offset});
  return request;
}

// "OFFSET,OFFSET,.." in the order of the partitions.
inline std::string offsets_of(ServiceCalls& rig, const std::string& group) {
  const FetchOffsetsResult fetched = rig.ask(FetchOffsets{group});
  REQUIRE(fetched.error == Errc::none);
  std::string all;
  for (const CommittedOffset& one : fetched.offsets)
    all += (all.empty() ? "" : ",") + std::to_string(one.offset);
  return all;
}

inline std::size_t group_count(ServiceCalls& rig) { return rig.ask(ListGroups{}).items.size(); }

// What a test can do to a broker or a cluster besides sending requests.
struct IdleGroupRig {
  ServiceCalls& calls;
  TestClock& clock;
  std::function<void()> restart;
  std::function<BrokerCounters()> counters;  // of the coordinator

  // A group that is not packed takes more than 1,200 bytes even without offsets. The
  // packed groups of these tests take about 700.
  void await_packing(std::uint64_t bytes_max = 1200) const {
    clock.advance(2min);
    REQUIRE(comes_true([&] {
      const BrokerCounters now = counters();
      return now.groups_max != 0 && now.group_memory_bytes <= bytes_max * now.groups;
    }));
  }
};

inline void check_packed_group_is_unchanged(const IdleGroupRig& rig) {
  ServiceCalls& calls = rig.calls;
  calls.create("t", 3);
  calls.create("u");
  const JoinResult member = join(calls, joining());
  sync(calls, member);
  const CommitOffsets commit{ref_of(member),
                             {{{"t", 0}, 0, 4, "note"}, {{"t", 1}, 0}, {{"u", 0}, 0}}};
  REQUIRE(calls.ask(commit).error == Errc::none);
  CHECK(calls.ask(DescribeGroup{"g"}).idle_ms == 0);
  rig.clock.advance(1h);
  calls.ask(LeaveGroup{"g", {{member.member_id}}});
  const GroupDescription left = calls.ask(DescribeGroup{"g"});
  rig.await_packing();
  for (const bool restarts : {false, true}) {
    if (restarts) rig.restart();
    for (const GroupDescription& found :
         {calls.ask(DescribeGroup{"g"}), calls.ask(ListGroups{}).items.at(0)}) {
      CHECK(found.state == GroupState::empty);
      CHECK(found.protocol_type == "consumer");
      CHECK(found.generation == left.generation);
      CHECK(found.idle_ms == 120'000);
    }
    CHECK(offsets_of(calls, "g") == "0,0,0");
    CHECK(calls.committed("g").metadata == "note");
    CHECK(calls.committed("g").leader_epoch == 4);
    CHECK(calls.ask(AlterShareOffsets{"g", {{{"t", 0}, 0}}}).error != Errc::none);
    CHECK(rig.counters().group_memory_bytes < 1200);  // reading does not unpack it
  }
  CHECK(calls.commit(ref_of(member), 0) != Errc::none);
  CHECK(join(calls, joining()).generation > left.generation);
}

inline void check_packed_group_changes(const IdleGroupRig& rig) {
  ServiceCalls& calls = rig.calls;
  calls.create("t", 3);
  calls.create("u");
  for (std::int32_t i = 0; i < 3; ++i) calls.produce(batch_of({"a", "b", "c", "d"}), {"t", i});
  for (const char* name : {"changed", "deleted", "used-and-deleted"})
    REQUIRE(calls.ask(commit_of_all(name, 3, 3)).error == Errc::none);
  REQUIRE(calls.commit({"of-u"}, 0, {"u", 0}) == Errc::none);
  REQUIRE(calls.commit({"changed"}, 0, {"u", 0}) == Errc::none);
  rig.await_packing(740);

  CHECK(calls.ask(DeleteGroup{"deleted"}) == Errc::none);
  CHECK(calls.commit({"used-and-deleted"}, 1) == Errc::none);
  CHECK(calls.ask(DeleteGroup{"used-and-deleted"}) == Errc::none);
  CHECK(calls.commit({"changed"}, 4) == Errc::none);
  CHECK(calls.ask(DeleteOffsets{"changed", {{"t", 1}}}).items == std::vector{Errc::none});
  REQUIRE(calls.call<Status>(&Catalog::delete_topic, "u").ok());
  calls.create("u");
  REQUIRE(comes_true([&] { return group_count(calls) == 1; }));
  for (int step = 0; step < 4; ++step) {
    CAPTURE(step);
    if (step % 2 == 1) rig.restart();
    if (step == 2) rig.await_packing();
    CHECK(offsets_of(calls, "changed") == "4,3");
    CHECK(group_count(calls) == 1);
  }
}

// More groups than one round of a rewind takes.
inline void check_packed_groups_are_rewound(const IdleGroupRig& rig) {
  ServiceCalls& calls = rig.calls;
  calls.create("t", 2);
  for (std::int32_t i = 0; i < 2; ++i) calls.produce(batch_of({"a", "b", "c"}), {"t", i});
  std::vector<std::future<ItemErrors>> commits;
  commits.reserve(230);
  for (int i = 0; i < 230; ++i)
    commits.push_back(calls.send(commit_of_all(fmt::format("g{}", i), 2, i % 10 == 0 ? 1 : 3)));
  for (auto& one : commits) REQUIRE(one.get().error == Errc::none);
  rig.await_packing(740);
  const Uuid topic = calls.service().catalog().topic("t")->id;
  REQUIRE(calls.ask(RewindOffsets{{"t", 1}, topic, 2}) == Errc::none);
  for (int i = 0; i < 230; ++i)
    REQUIRE(offsets_of(calls, fmt::format("g{}", i)) == (i % 10 == 0 ? "1,1" : "3,2"));
}

// With set_small_group_memory(). Each start of a service takes a new group, and reads one record.
inline void check_idle_groups_are_evicted(const IdleGroupRig& rig) {
  ServiceCalls& calls = rig.calls;
  calls.create("t", 2);
  const auto trim = [&](std::int32_t partition, std::int64_t start) {
    REQUIRE(calls.ask(DeleteRecords{{"t", partition}, start}).status.ok());
  };
  for (std::int32_t i = 0; i < 2; ++i) calls.produce(batch_of({"a", "b", "c"}), {"t", i});
  // The oldest groups each have one offset that is still of use.
  calls.ask(CommitOffsets{{"at-the-start"}, {{{"t", 0}, 0}, {{"t", 1}, 1}}});
  calls.ask(CommitOffsets{{"behind-the-start"}, {{{"t", 0}, 0}, {{"t", 1}, 2}}});
  int starts = 0;
  const auto start_service = [&] {
    rig.await_packing(740);
    return calls.ask(commit_of_all(fmt::format("cache-{}", starts++), 2, 0)).error;
  };
  while (starts < 100 && start_service() == Errc::none) continue;
  REQUIRE(starts < 100);
  const std::size_t full = group_count(calls);
  trim(0, 1);
  rig.restart();
  CHECK(start_service() == Errc::policy_violation);
  CHECK(group_count(calls) == full);

  trim(1, 1);
  for (int i = 0; i < 30; ++i) {
    REQUIRE(comes_true([&] { return rig.counters().group_memory_bytes <= 12'000; }));
    REQUIRE(start_service() == Errc::none);
  }
  CHECK(rig.counters().groups_evicted > 0);
  rig.restart();
  CHECK(offsets_of(calls, "at-the-start") == "0,1");
  CHECK(offsets_of(calls, "behind-the-start") == "0,2");
  CHECK(offsets_of(calls, "cache-0").empty());
  CHECK(offsets_of(calls, fmt::format("cache-{}", starts - 2)) == "0,0");
}

}  // namespace varve::stream::suite
