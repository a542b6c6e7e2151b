// How often a replica syncs when it is created, recovered and closed, and that this is enough.
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

struct CountedReplica : LoneReplica {
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::uint64_t counted = 0;
  std::size_t durable = 0;  // entries

  Log open() const { return open_log(storage, options()); }
  void add(const std::string& entry) const { REQUIRE(log().append(std::vector{control(entry)})); }
  void sync() {
    REQUIRE(log().sync());
    durable = log().end().index;
  }

  // Closing fails before it has changed a file.
  void kill(Log& open) const {
    storage->inject({.ops = {StorageOp::open, StorageOp::resize}, .times = 1000});
    REQUIRE(!open.close());
    storage->clear_faults();
  }

  std::uint64_t new_syncs() {
    const auto all = storage->calls(StorageOp::sync) + storage->calls(StorageOp::sync_names);
    return all - std::exchange(counted, all);
  }

  void check_power_cuts() const {
    for (const double keep : {0.0, 0.3, 0.7, 1.0}) {
      const auto left = make_memory_storage();
      REQUIRE(storage->copy_medium({.seed = storage->calls(), .keep = keep}, *left));
      const LoneReplica again;
      const Log opened = open_log(left, again.options());
      REQUIRE(entries_of(again.log()).size() >= durable);
      if (durable > 0) REQUIRE(text(again.log().saved()) == "vote");
    }
  }
};

TEST_CASE("replica: creating, recovering and closing take few syncs", "[log][replica]") {
  CountedReplica replica;
  Log log = replica.open();
  CHECK(replica.new_syncs() <= 6);
  replica.add("first");
  replica.sync();
  CHECK(replica.new_syncs() <= 5);
  replica.kill(log);
  replica.new_syncs();
  log = replica.open();
  CHECK_FALSE(log.recovery().clean);
  CHECK(replica.new_syncs() <= 5);
  REQUIRE(log.close());
  CHECK(replica.new_syncs() <= 3);
}

TEST_CASE("replica: the power may go at each step of creation and of recovery from a kill",
          "[log][replica][crash]") {
  const bool sync_fails = GENERATE(false, true);
  CountedReplica replica;
  replica.storage->on_call([&](StorageOp, std::string_view) { replica.check_power_cuts(); });
  for (std::size_t life = 0; life < 3; ++life) {
    Log log = replica.open();
    REQUIRE(replica.log().end().index == life);
    if (life == 0) REQUIRE(replica.log().save(bytes("vote")));
    replica.add("kept");
    replica.sync();
    // No entry that only the page cache had is left after the end.
    const LoneReplica copy;
    const Log copied = open_log(memory_with(copy_files(*replica.storage)), copy.options());
    CHECK(copied.recovery().torn.empty());
    CHECK(entries_of(copy.log()) == std::vector<std::string>(life + 1, "1:kept"));
    if (sync_fails) {
      for (int i = 0; i < 40; ++i) replica.add("lost");
      replica.storage->inject({.ops = {StorageOp::sync}});
      REQUIRE(!replica.log().sync());
    }
    replica.kill(log);
  }
  replica.check_power_cuts();
}

TEST_CASE("replica: a reopened segment is as old as its first record", "[log][replica]") {
  const CountedReplica replica;
  const auto clock = std::make_shared<SettableEnvironment>();
  Options options = replica.options();
  options.environment = clock;
  options.segment_age = std::chrono::seconds(10);
  Log log = open_log(replica.storage, options);
  replica.add("members");
  replica.add("leader");
  clock->set(2'000'000);
  REQUIRE(append_text(log, "record"));
  REQUIRE(log.close());
  log = open_log(replica.storage, options);
  clock->set(2'009'000);
  REQUIRE(log.tick());
  CHECK(log.segments().size() == 1);
  clock->set(2'010'000);
  REQUIRE(log.tick());
  CHECK(log.segments().size() == 2);
}

}  // namespace
}  // namespace varve::test
