// What a replica gives up because the others decided otherwise: its end, or all that it has.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

TEST_CASE("replica: a read-only log ends where an interrupted truncation does", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  {
    const LoneReplica replica;
    Log log = open_log(storage, replica.options());
    replica.replicator->agrees = false;
    for (int i = 0; i < 5; ++i) REQUIRE(append_text(log, "old", {}));
    storage->inject({.ops = {StorageOp::write}, .name = ".log"});
    REQUIRE(!replica.log().truncate(2));
    REQUIRE(storage->cut_power({.keep = 1.0}));
  }
  storage->clear_faults();
  const Log reader = open_log(storage, {.access = Access::read_only});
  CHECK(reader.end_offset() == Offset{2});

  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  CHECK(log.end_offset() == Offset{2});
  REQUIRE(append_text(log, "new", {}));
  CHECK(reader.end_offset() == Offset{3});
}

TEST_CASE("replica: what was taken back is gone for good, wherever it was", "[log][replica]") {
  const bool closes = GENERATE(true, false);
  const int left = GENERATE(0, 1, 2, 11, 29, 30, 47);
  CAPTURE(closes, left);
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  std::vector<std::string> expected;
  {
    std::optional<Log> log = open_log(storage, replica.options());
    replica.replicator->agrees = false;
    for (int i = 0; i < 48; ++i) {
      if (i % 5 == 0)
        REQUIRE(replica.log().append(std::vector{control(std::to_string(i))}));
      else
        REQUIRE(append_text(*log, std::to_string(i) + std::string(900, 'x')));
    }
    REQUIRE(log->sync());
    CHECK(log->segments().size() > 2);
    expected = entries_of(replica.log());
    REQUIRE(replica.log().truncate(static_cast<std::uint64_t>(left)));
    expected.resize(static_cast<std::size_t>(left));
    CHECK(entries_of(replica.log()) == expected);
    CHECK(log->end_offset() == replica.log().end().offset);
    replica.replicator->epoch = {2};
    for (int i = 0; i < 3; ++i) {
      REQUIRE(
          append_text(*log, "other" + std::string(static_cast<std::size_t>(i) * 3000, 'y'), {}));
      expected.push_back("2:1 records");
    }
    CHECK(entries_of(replica.log()) == expected);
    if (closes) {
      REQUIRE(log->close());
    } else {
      // Dies without a word, and with it whoever held the lock.
      const auto copy = make_memory_storage();
      const auto faulty = std::make_shared<FaultyStorage>(storage);
      REQUIRE(faulty->copy_medium({.seed = 1, .keep = 1}, *copy));
      Log again = open_log(copy, replica.options());
      CHECK(entries_of(replica.log()) == expected);
      return;
    }
  }
  Log log = open_log(storage, replica.options());
  CHECK(entries_of(replica.log()) == expected);
  CHECK(read_values(log, log.start_offset(), {.visible = Visible::appended}).back().substr(0, 5) ==
        "other");
}

TEST_CASE("replica: a log can begin anew in the middle", "[log][replica]") {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  {
    Log log = open_log(storage, replica.options());
    for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(900, 'x')));
    REQUIRE(replica.log().restart({1000, {500}}));
    CHECK(log.start_offset() == Offset{500});
    CHECK(log.end_offset() == Offset{500});
    CHECK(log.high_watermark() == Offset{500});
    CHECK(replica.log().start().value() == ReplicaPoint{1000, {500}});
    REQUIRE(append_text(log, "first"));
    CHECK(replica.log().end() == ReplicaPoint{1001, {501}});
    REQUIRE(log.close());
  }
  Log log = open_log(storage, replica.options());
  CHECK(log.start_offset() == Offset{500});
  CHECK(entries_of(replica.log()) == std::vector<std::string>{"1:1 records"});
  CHECK(read_values(log, {500}, {.visible = Visible::appended}) ==
        std::vector<std::string>{"first"});
  CHECK(fails_with(replica.log().read({3, {3}}, 100), Errc::offset_out_of_range));
}

TEST_CASE("replica: segments that it forgets to begin anew are told and counted",
          "[log][replica]") {
  struct HearRemoved final : Observer {
    void on_removed(const SegmentInfo&) override { ++count; }
    std::uint64_t count = 0;
  };
  const auto heard = std::make_shared<HearRemoved>();
  const LoneReplica replica;
  Options options = replica.options();
  options.observer = heard;
  Log log = open_log(make_memory_storage(), options);
  fill_segments(log, 3);
  REQUIRE(replica.log().restart({1000, {500}}));
  CHECK(heard->count == 3);
  CHECK(log.metrics().segments_removed == 3);
}

TEST_CASE("replica: records have the same times where a log began later", "[log][replica]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 5'000'000);
  const LoneReplica whole;
  const LoneReplica later;
  Options options = whole.options();
  options.environment = clock;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(append_text(log, "by a leader whose clock is fast"));
  const ReplicaPoint begin = whole.log().end();
  clock->set(2'000'000);
  REQUIRE(append_text(log, "by the next one"));
  const auto rest = whole.log().read(begin, 1000);
  REQUIRE(rest);

  options.replicator = later.replicator;
  Log other = open_log(make_memory_storage(), options);
  REQUIRE(later.log().restart(begin));
  REQUIRE(later.log().append(rest->entries));
  later.log().commit(later.log().end().offset);
  for (const Log* one : {&log, &other}) {
    Reader reader = one->reader({1});
    const auto record = reader.next();
    REQUIRE(record.has_value());
    CHECK((*record)->append_time == Timestamp(std::chrono::seconds(5000)));
    CHECK((*record)->timestamp == Timestamp(std::chrono::seconds(2000)));
  }
}

TEST_CASE("replica: what cannot be taken back is told by its name", "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  replica.replicator->agrees = false;
  Log log = open_log(storage, replica.options());
  for (int i = 0; i < 60; ++i) REQUIRE(append_text(log, std::string(900, 'x'), os_ack));
  const auto segments = log.segments();
  REQUIRE(segments.size() > 3);
  storage->inject({.ops = {StorageOp::remove}, .name = segments[2].file, .times = 1000});
  CHECK(fails_with(replica.log().truncate(5), Errc::failed, {segments[2].file}));
}

TEST_CASE("replica: where it begins anew nothing removes the files that it then makes",
          "[log][replica]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const LoneReplica replica;
  Log log = open_log(storage, replica.options());
  for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(900, 'x')));
  replica.log().release(replica.log().end());
  const std::string first = log.segments()[0].file;
  std::thread anew;
  std::atomic<bool> begun{false};
  std::atomic<bool> done{false};
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::remove || name != first || begun.exchange(true)) return;
    anew = std::thread([&] {
      if (replica.log().restart({1, {0}})) (void)append_text(log, "first");
      done = true;
    });
    // Were it not to wait for the removal, it would hardly take that long.
    for (int i = 0; i < 50 && !done; ++i) std::this_thread::sleep_for(std::chrono::milliseconds(2));
  });
  REQUIRE(log.truncate_prefix(log.end_offset()));
  REQUIRE(begun);
  anew.join();
  CHECK(storage->stat(first));
}

}  // namespace
}  // namespace varve::test
