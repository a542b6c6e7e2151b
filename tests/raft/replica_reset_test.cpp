// A replica that catches up from a truncated log receives that log's first entry too.
#include <cstdint>
#include <string>
#include <vector>

#include "script.hpp"

namespace varve::test {
namespace {

// Replica 3 leads. Its log starts after entry 9, at offset 29, with the record "oldest".
struct TruncatedLeader {
  TruncatedLeader() {
    script.lose_disk();
    script.handle(3, InstallSnapshot{3, 20, 3, 1, script.founders});
    script.finish_storing();
    const Record record{.value = bytes("oldest")};
    const detail::RecordSize size = detail::measure(record);
    packer.pack_stored({&record, 1}, {&size, 1}, size.total, 9000);
    forgotten = {10, 30, 3, 1, script.founders, 9000};
    script.handle(3, forgotten);
    script.finish_storing();
    REQUIRE(script.last<Fetch>(3)->index == 9);
  }

  void send_first() { script.handle(3, Fetched{9, 0, {{3, 1, packer.check(), packer.body()}}}); }

  void check_has_first() {
    CHECK(script.log->start_offset() == Offset{29});
    CHECK(script.replicator->log().end() == ReplicaPoint{10, {30}});
    CHECK(read_values(*script.log, {29}, {.visible = Visible::appended}) ==
          std::vector<std::string>{"oldest"});
    CHECK_FALSE(script.storage->stat("REPLICA.staged"));
  }

  Script script;
  detail::BatchPacker packer;
  Forgotten forgotten;
};

TEST_CASE("replica: a new one stores the first entry of a truncated log", "[raft][replica]") {
  TruncatedLeader leader;
  SECTION("at once") {}
  SECTION("after late replies to earlier requests") {
    for (int i = 0; i < 4; ++i) leader.script.handle(3, leader.forgotten);
  }
  SECTION("without space to stage it") {
    leader.script.storage->inject({.ops = {StorageOp::write},
                                   .name = "REPLICA.staged",
                                   .error = std::make_error_code(std::errc::no_space_on_device)});
  }
  leader.send_first();
  leader.script.finish_storing();
  leader.check_has_first();
  CHECK(leader.script.last<Fetch>(3)->index == 10);
}

TEST_CASE("replica: no power cut during the reset loses the first entry", "[raft][replica]") {
  int finished_by_restart = 0;
  for (std::uint64_t calls = 0;; ++calls) {
    CAPTURE(calls);
    TruncatedLeader leader;
    Script& script = leader.script;
    const std::uint64_t before = script.storage->calls();
    script.storage->inject({.after = calls, .times = 1'000'000});
    leader.send_first();
    script.finish_storing();
    if (script.storage->calls() - before <= calls) break;
    REQUIRE(script.storage->cut_power({.seed = calls, .keep = 0.5}));
    script.storage->clear_faults();
    script.restart();
    if (script.replica->applied() == 0) {  // it starts over
      CHECK(script.log->start_offset() == Offset{0});
      continue;
    }
    leader.check_has_first();
    ++finished_by_restart;
  }
  CHECK(finished_by_restart > 10);
}

TEST_CASE("replica: a refused reset leaves the log and frees the budget", "[raft][replica]") {
  Script script;
  const ReplicaPoint before = script.replicator->log().end();
  for (const bool allowed : {false, true}) {
    CHECK(script.replicator->log().end() == before);
    CHECK(script.catch_ups_left == 1);
    script.allows_reset = allowed;
    script.handle(3, InstallSnapshot{3, 20, 3, 1, script.founders});
    script.finish_storing();
    script.handle(3, Forgotten{10, 0, 3, 1, script.founders});
    script.finish_storing();
  }
  CHECK(script.replicator->log().end().index == 10);
}

TEST_CASE("replica: a source without entries is followed all the same", "[raft][replica]") {
  TruncatedLeader leader;
  for (int i = 0; i < 20 && leader.script.last<Fetch>(3)->index == 9; ++i) {
    leader.script.handle(3, leader.forgotten);
    leader.script.finish_storing();
  }
  CHECK(leader.script.last<Fetch>(3)->index == 10);
  CHECK(leader.script.log->start_offset() == Offset{30});
}

}  // namespace
}  // namespace varve::test
