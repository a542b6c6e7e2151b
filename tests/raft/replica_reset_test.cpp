// A replica that catches up from a truncated log receives that log's first entry too.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "script.hpp"

namespace varve::test {
namespace {

// Entry 10, with the record "oldest".
struct FirstEntry {
  FirstEntry() {
    const Record record{.value = bytes("oldest")};
    const detail::RecordSize size = detail::measure(record);
    packer.pack_stored({&record, 1}, {&size, 1}, size.total, 9000);
  }
  Fetched message(std::uint64_t epoch) const {
    return {9, 0, {{static_cast<std::uint32_t>(epoch), 1, packer.check(), packer.body()}}};
  }

  detail::BatchPacker packer;
};

// Replica 3 leads. Its log starts after entry 9, at offset 29, with the record "oldest".
struct TruncatedLeader {
  TruncatedLeader() {
    script.lose_disk();
    script.handle(3, InstallSnapshot{3, 20, 3, 1, script.founders});
    script.finish_storing();
    forgotten = {10, 30, 3, 1, script.founders, 9000};
    script.handle(3, forgotten);
    script.finish_storing();
    REQUIRE(script.last<Fetch>(3)->index == 9);
  }

  void send_first() { script.handle(3, first.message(3)); }

  void check_has_first() {
    CHECK(script.log->start_offset() == Offset{29});
    CHECK(script.replicator->log().end() == ReplicaPoint{10, {30}});
    CHECK(read_values(*script.log, {29}, {.visible = Visible::appended}) ==
          std::vector<std::string>{"oldest"});
    CHECK_FALSE(script.storage->stat("REPLICA.staged"));
  }

  Script script;
  FirstEntry first;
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
    CHECK(script.replica->term() == 3);  // never below that of its entries
    ++finished_by_restart;
  }
  CHECK(finished_by_restart > 10);
}

// It has three records that it does not know to be committed. Replica 3 has made it catch up.
struct DeposedLeader {
  DeposedLeader() {
    for (const char* value : {"a", "b", "c"}) script.append(value);
    script.finish_storing();
    REQUIRE(log.end().offset == Offset{3});
    REQUIRE(log.committed() == Offset{0});
    offer();
  }
  void offer() {
    script.handle(3, InstallSnapshot{term, 20, term, 1, script.founders});
    script.finish_storing();
  }

  Script script;
  const ReplicaLog& log = script.replicator->log();
  const std::uint64_t term = script.be_elected() + 1;
};

TEST_CASE("replica: a reset names all records that may be committed", "[raft][replica]") {
  const std::uint64_t source_start = GENERATE(2u, 30u);
  DeposedLeader deposed;
  Script& script = deposed.script;
  const FirstEntry first;
  const auto describe_start = [&] {
    script.handle(3, Forgotten{10, source_start + 1, deposed.term, 1, script.founders, 9000});
    script.finish_storing();
  };
  const auto send_first = [&] {
    REQUIRE(script.last<Fetch>(3)->index == 9);
    script.handle(3, first.message(deposed.term));
    script.finish_storing();
  };
  script.allows_reset = false;
  describe_start();
  send_first();
  CHECK(script.reset_end == Offset{source_start == 2 ? 2u : 3u});

  CHECK(script.log->start_offset() == Offset{0});

  script.allows_reset = true;
  const auto named = std::exchange(script.reset_end, std::nullopt);
  SECTION("it tries again") { script.pass(full_disk_retry_ms + 10); }
  SECTION("a restart completes it") { script.restart(); }
  script.finish_storing();
  CHECK(script.reset_end == named);
  CHECK(script.log->start_offset() == Offset{source_start});
}

TEST_CASE("replica: an image replaces the log only if the host allows it", "[raft][replica]") {
  const ReplicaPoint start{10, {GENERATE(2u, 30u)}};
  Script source;
  source.replicator->log().restart(start).value();
  DeposedLeader deposed;
  Script& script = deposed.script;
  const ReplicaPoint before = deposed.log.end();
  const Forgotten end{start.index, start.offset.value, deposed.term, 1, script.founders};
  script.allows_reset = false;
  const auto data = source.replicator->log().image(start).value()->next(1u << 20).value();
  const auto send_image = [&] {
    script.handle(3, Compacted{end});
    script.finish_storing();
    script.handle(3, ImagePart{1, 0, true, deposed.term, end, data});
    script.finish_storing();
  };
  send_image();
  CHECK(script.reset_end == std::min(start.offset, before.offset));
  CHECK(deposed.log.end() == before);

  CHECK_FALSE(deposed.log.received_image_start());
  script.allows_reset = true;
  script.now += 200;
  deposed.offer();
  send_image();
  CHECK(deposed.log.end() == start);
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
