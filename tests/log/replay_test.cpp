// Log::replay on a log that is not replicated.
#include <stdexcept>
#include <string>

#include "support/checkpoints.hpp"
#include "support/counting_machine.hpp"
#include "support/temp_dir.hpp"

namespace varve {
namespace {

using namespace test;

TEST_CASE("replay: it restores the checkpoint only if that is ahead", "[checkpoint][replay]") {
  Log log = open_log(make_memory_storage());
  append_until(log, 100);
  REQUIRE(log.checkpoint({60}, bytes("60")));
  const std::uint64_t from = GENERATE(0u, 59u, 60u, 100u);
  const CountingMachine machine(log, {from});
  append_until(log, 110);
  CHECK(machine.reaches(110));
  CHECK(machine.restores == (from < 60 ? 1 : 0));
}

TEST_CASE("replay: it restores an initial state at offset 0", "[checkpoint][replay]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(log.checkpoint({0}, bytes("500")));
  append_until(log, 10);
  CHECK(CountingMachine(log).reaches(510));
}

TEST_CASE("replay: a waiting one follows a checkpoint beyond the end", "[checkpoint][replay]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  append_until(log, 10);
  const Log tailer = open_log(directory.path(), read_only());
  const CountingMachine machine(GENERATE(false, true) ? tailer : log);
  REQUIRE(machine.reaches(10));
  REQUIRE(log.checkpoint({1000}, bytes("1000")));
  CHECK(machine.reaches(1000));
  append_until(log, 1005);
  CHECK(machine.reaches(1005));
}

TEST_CASE("replay: it stays exact while checkpoints overtake it", "[checkpoint][replay]") {
  const TempDir directory;
  Log log = open_log(directory.path());
  const Log tailer = open_log(directory.path(), read_only());
  const CountingMachine local(log);
  const CountingMachine remote(tailer);
  for (std::uint64_t end = 50; end <= 2000; end += 50) {
    append_until(log, end);
    REQUIRE(log.checkpoint({end - 3}, bytes(std::to_string(end - 3))));
  }
  CHECK(local.reaches(2000));
  CHECK(remote.reaches(2000));
  CHECK(local.replay.status());
  CHECK(remote.replay.status());
}

TEST_CASE("replay: its handler can store checkpoints", "[checkpoint][replay]") {
  Log log = open_log(make_memory_storage());
  append_until(log, 100);
  const auto apply = [&](const RecordView& record) {
    const Offset next = record.offset + 1;
    return next.value % 30 != 0 || log.checkpoint(next, bytes("state")).has_value();
  };
  const auto restore = [](CheckpointReader&) { return Result<void>(Errc::invalid_argument); };
  const Subscription replay = log.replay({0}, restore, apply).value();
  CHECK(comes_true([&] { return replay.next_offset().value == 100; }));
  CHECK(checkpoint_text(log) == "90:state");
}

TEST_CASE("replay: it ends instead of skipping records", "[checkpoint][replay]") {
  Log log = open_log(make_memory_storage());
  append_until(log, 10);
  const CountingMachine machine(log);
  REQUIRE(machine.reaches(10));
  REQUIRE(log.skip_to({50}));
  append_until(log, 60);
  REQUIRE(comes_true([&] { return !machine.replay.active(); }));
  CHECK(fails_with(machine.replay.status(), Errc::offset_out_of_range));
  CHECK(machine.count == 10);

  const auto restore = [](CheckpointReader&) { return Result<void>(); };
  const auto apply = [](const RecordView&) { return true; };
  CHECK(fails_with(log.replay({0}, restore, apply), Errc::offset_out_of_range));
  CHECK(fails_with(log.replay({50}, restore, apply, {.skip_lost = true}), Errc::invalid_argument));
  CHECK(fails_with(log.replay({50}, {}, apply), Errc::invalid_argument));
}

TEST_CASE("replay: an error or exception of the restore handler ends it", "[checkpoint][replay]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(log.checkpoint({5}, bytes("state")));
  const bool throws = GENERATE(false, true);
  const auto restore = [&](CheckpointReader&) -> Result<void> {
    if (throws) throw std::runtime_error("unknown state");
    return Error(Errc::offset_out_of_range, "unknown state");
  };
  const Subscription replay =
      log.replay({0}, restore, [](const RecordView&) { return true; }).value();
  REQUIRE(comes_true([&] { return !replay.active(); }));
  CHECK(replay.status().error().message().find("unknown state") != std::string::npos);
  CHECK(replay.next_offset().value == 0);
}

}  // namespace
}  // namespace varve
