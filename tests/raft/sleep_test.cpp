// Idle groups on real nodes: they sleep, and wake for requests and failures.
#include <set>

#include "brokers.hpp"
#include "raft/node/tick_schedule.hpp"
#include "support/storage_files.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

struct IdleHosts : Hosts {
  IdleHosts() : Hosts(patient()) {
    for (Host& host : all) {
      host.storage = std::make_shared<FaultyStorage>(make_memory_storage());
      host.open(host.control->found("test", founding));
    }
    append();
    await_sleep();
  }

  static bool sleeps(const Host& host) {
    return result_of_call<std::set<std::string>>(
               [&](const auto& done) { host.control->awake_logs(done); })
        .value()
        .empty();
  }
  static FaultyStorage& disk(Host& host) { return static_cast<FaultyStorage&>(*host.storage); }

  void await_sleep() {
    REQUIRE(comes_true([&] { return std::ranges::all_of(all, sleeps); }));
  }
  Host& find(bool leads) {
    auto found = all.end();
    REQUIRE(comes_true(
        [&] { return (found = std::ranges::find(all, leads, &Host::leads)) != all.end(); }));
    return *found;
  }
  Host& leader() { return find(true); }
  void append() {
    REQUIRE(comes_true([&] { return append_text(*leader().log, "a value", {}).has_value(); }));
  }
  std::ptrdiff_t in_sync() {
    return std::ranges::count(leader().log->replication().members, true,
                              &Replication::Member::in_sync);
  }
};

TEST_CASE("raft: an idle group sleeps, and serves appends and barriers", "[raft][sleep]") {
  IdleHosts hosts;
  CHECK(hosts.in_sync() == 3);
  hosts.append();
  hosts.await_sleep();
  const Offset end = hosts.leader().barrier().value();
  CHECK(end >= Offset{2});
  for (const Host& host : hosts.all) CHECK(host.log->high_watermark() == end);
  hosts.await_sleep();
}

TEST_CASE("raft: a sleeping group changes its members and its leader", "[raft][sleep]") {
  IdleHosts hosts;
  Host& old = hosts.leader();
  REQUIRE(result_of_call<void>([&](const auto& done) { old.control->transfer("test", "", done); }));
  hosts.await_sleep();
  REQUIRE(result_of_call<void>([&](const auto& done) {
    hosts.leader().control->set_role("test", old.address, false, done);
  }));
  hosts.await_sleep();
  CHECK(std::ranges::count(old.log->replication().members, true, &Replication::Member::votes) == 2);
}

TEST_CASE("raft: a sleeping group replaces its leader", "[raft][sleep]") {
  IdleHosts hosts;
  Host& old = hosts.leader();
  SECTION("its node stops") { old.stop(); }
  SECTION("only its log is closed") { old.log.reset(); }
  SECTION("its replica fails without a message to the followers") {
    const raft::Recollection lost{
        .from = "witness", .member = std::stoull(old.log->replication().id), .held = {1000, 1000}};
    CHECK_FALSE(result_of_call<raft::Confirmation>(
        [&](const auto& done) { old.control->confirmed_status("test", lost, done); }));
  }
  hosts.append();
  CHECK(&hosts.leader() != &old);
}

TEST_CASE("raft: a sleeping leader notices a follower that closes and returns", "[raft][sleep]") {
  IdleHosts hosts;
  Host& follower = hosts.find(false);
  follower.log.reset();
  CHECK(comes_true([&] { return hosts.in_sync() == 2; }));
  CHECK_FALSE(IdleHosts::sleeps(hosts.leader()));
  follower.open(follower.control->rejoin("test"));
  hosts.await_sleep();
  CHECK(hosts.in_sync() == 3);
}

TEST_CASE("raft: a sleeping leader steps down without a majority", "[raft][sleep]") {
  IdleHosts hosts;
  const Host& leader = hosts.leader();
  for (Host& host : hosts.all)
    if (&host != &leader) host.log.reset();
  CHECK(comes_true([&] { return !leader.leads(); }));
}

TEST_CASE("raft: a sleeping replica finds and repairs damage", "[raft][sleep]") {
  IdleHosts hosts;
  Host& damaged = hosts.find(GENERATE(false, true));
  const SegmentInfo segment = damaged.log->segments().front();
  const std::vector<std::byte> file = copy_files(*damaged.storage).at(segment.file);
  const std::size_t position = text(Bytes(file)).find("a value");
  REQUIRE(IdleHosts::disk(damaged).flip_bit(segment.file, 8 * position));
  CHECK(comes_true([&] { return damaged.log->replication().repaired > 0; }));
  hosts.await_sleep();
}

TEST_CASE("tick schedule: sleeping groups get one tick a second, the others all", "[raft][sleep]") {
  raft::TickSchedule schedule(100);
  std::vector<std::size_t> places(200);
  for (std::size_t& place : places) schedule.add(nullptr, place);
  schedule.tick([](auto& entry) { entry.asleep = true; });
  schedule.remove(nullptr, places.front());
  schedule.wake(nullptr, places.back());
  const auto count_ticks = [&] {
    std::vector<int> ticks(places.size());
    for (int i = 0; i < 10; ++i)
      schedule.tick(
          [&](auto& one) { ++ticks[static_cast<std::size_t>(one.place - places.data())]; });
    return ticks;
  };
  count_ticks();  // ends the round in which the number of groups changed
  std::vector<int> expected(places.size(), 1);
  expected.front() = 0;
  expected.back() = 10;
  CHECK(count_ticks() == expected);
}

}  // namespace
}  // namespace varve::test
