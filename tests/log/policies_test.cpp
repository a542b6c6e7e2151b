// Settings that change while a log is open, small reservations and partial snapshots.
#include "support/comes_true.hpp"
#include "support/compacting.hpp"
#include "varve/inspect.hpp"

using namespace varve;
using namespace varve::test;

TEST_CASE("set_retention applies to an open log", "[policies]") {
  Options options = small_log();
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  fill_segments(log, 6);
  CHECK(fails_with(log.set_retention({.age = std::chrono::milliseconds(-1)}),
                   Errc::invalid_argument, {"retention.age"}));
  CHECK(log.start_offset() == Offset{0});
  REQUIRE(log.set_retention({.bytes = small_segment}));
  CHECK(comes_true([&] { return log.segments().size() <= 3; }));
  REQUIRE(log.close());
  CHECK(fails_with(log.set_retention({}), Errc::closed));
}

TEST_CASE("an age set later seals the active segment, and can be removed again", "[policies]") {
  const auto clock = std::make_shared<SettableEnvironment>();
  Options options = small_log();
  options.environment = clock;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(append_text(log, "old"));
  clock->set(2'000'000);
  REQUIRE(log.set_retention({.age = std::chrono::seconds(1)}));
  REQUIRE(log.tick());
  clock->set(3'000'000);
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{1});
  REQUIRE(log.set_retention({}));
  REQUIRE(append_text(log, "kept"));
  for (const std::int64_t now : {4'000'000, 5'000'000}) {
    clock->set(now);
    REQUIRE(log.tick());
  }
  CHECK(log.start_offset() == Offset{1});
}

TEST_CASE("set_compaction turns background compaction on and off", "[policies]") {
  Options options = small_log();
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  seal(log);
  seal(log);
  CHECK(fails_with(log.set_compaction(Compaction{.key_map_bytes = 0}), Errc::invalid_argument));
  REQUIRE(log.set_compaction(Compaction{}));
  CHECK(comes_true([&] { return log.metrics().compaction_records_removed > 0; }));
  CHECK(fails_with(append_text(log, "no key"), Errc::invalid_argument));
  REQUIRE(log.set_compaction(std::nullopt));
  CHECK(append_text(log, "no key"));
}

TEST_CASE("records at or after Compaction::limit neither go nor supersede", "[policies]") {
  Offset limit{};
  Options options = small_log();
  options.compaction = Compaction{.min_dirty_ratio = 0, .limit = [&] { return limit; }};
  Log log = open_log(make_memory_storage(), options);
  const bool by_hand = GENERATE(true, false);
  const auto compact = [&] {
    REQUIRE((by_hand ? log.compact().has_value() : log.tick().has_value()));
  };
  REQUIRE(put(log, "a", "old"));
  seal(log);
  REQUIRE(put(log, "a", "new"));
  seal(log);
  const auto segments = log.segments();
  compact();
  CHECK(offsets_of(log).size() == log.end_offset().value);
  limit = {segments[1].offsets.end.value - 1};
  compact();
  CHECK(offsets_of(log).front() == 0);
  CHECK(offsets_of(log).size() < log.end_offset().value);
  limit = segments[1].offsets.end;
  compact();
  CHECK(offsets_of(log).front() > 0);
}

TEST_CASE("reserve_bytes keeps a small log small, and doubles", "[policies]") {
  const auto storage = make_memory_storage();
  Options options = small_log();
  options.segment_bytes = 64u << 20;
  options.reserve_bytes = 1;
  CHECK(fails_with(Log::open(storage, options), Errc::invalid_argument, {"reserve_bytes"}));
  options.reserve_bytes = 32u << 10;
  Log log = open_log(storage, options);
  const auto file_bytes = [&] {
    REQUIRE(log.tick());
    return storage->open(log.segments().back().file, OpenMode::read).value()->size().value();
  };
  REQUIRE(append_text(log, "first", {.ack = Ack::disk}));
  CHECK(file_bytes() == 32u << 10);
  REQUIRE(log.close());
  log = open_log(storage, options);
  REQUIRE(append_text(log, "second", {.ack = Ack::disk}));
  CHECK(file_bytes() == 32u << 10);
  for (int i = 0; i < 100; ++i)
    REQUIRE(append_text(log, std::string(1000, 'x'), {.ack = Ack::disk}));
  CHECK(file_bytes() == 128u << 10);
  CHECK(read_values(log, {0}).size() == 102);
}

TEST_CASE("a snapshot of some offsets holds only their segments", "[policies]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  fill_segments(log, 3);
  REQUIRE(log.sync());
  REQUIRE(storage->cut_power({}));  // starts a second epoch
  (void)log.close();
  log = open_log(storage);
  fill_segments(log, 6);
  for (const SegmentInfo& segment : log.segments()) {
    const auto copy = make_memory_storage();
    const OffsetRange wanted{segment.offsets.begin, segment.offsets.begin + 1};
    const SnapshotReport report = log.snapshot(*copy, {.offsets = wanted}).value();
    CHECK(report.segments == 1);
    CHECK(report.offsets == segment.offsets);
    CHECK(verify(*copy).value().intact());
    Log opened = open_log(copy);
    CHECK(read_values(opened, opened.start_offset()).size() == segment.offsets.size());
    CHECK(append_text(opened, "more").value() == segment.offsets.end);
  }
  const OffsetRange inner{{3}, log.segments()[1].offsets.begin + 1};
  CHECK(log.snapshot(*make_memory_storage(), {.offsets = inner}).value().offsets ==
        OffsetRange{{3}, log.segments()[1].offsets.end});
  REQUIRE(log.truncate_prefix({2}));
  for (const OffsetRange bad : {OffsetRange{{1}, {4}}, {{4}, {4}}, {{4}, log.end_offset() + 1}})
    CHECK(fails_with(log.snapshot(*make_memory_storage(), {.offsets = bad}),
                     Errc::offset_out_of_range, {"SnapshotOptions::offsets"}));
}
