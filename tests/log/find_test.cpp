#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <string_view>
#include <vector>

#include "support/compacting.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/run_codec.hpp"
#include "support/temp_dir.hpp"
#include "support/workload.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

Timestamp at(std::int64_t ms) { return Timestamp(std::chrono::milliseconds(ms)); }

// The plain truth about a log's times.
std::uint64_t first_at_or_after(const std::vector<std::int64_t>& times, std::int64_t time) {
  const auto found =
      std::find_if(times.begin(), times.end(), [&](std::int64_t one) { return one >= time; });
  return static_cast<std::uint64_t>(found - times.begin());
}

TEST_CASE("find: the first record at or after a time, in order or not", "[log][find]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const auto storage = make_memory_storage();
  const bool ordered = GENERATE(true, false);
  const std::size_t bytes = GENERATE(10u, 700u);
  Log log = open_log(storage);
  std::vector<std::int64_t> times;
  const std::string value(bytes, 'x');
  for (std::int64_t i = 0; i < 400; ++i) {
    times.push_back(ordered ? 10 * (i / 3) : static_cast<std::int64_t>(random.below(4000)));
    REQUIRE(log.append({.value = varve::bytes(value), .timestamp = at(times.back())}, os_ack));
    if (random.one_in(50)) REQUIRE(log.tick());
    if (random.one_in(100)) {
      REQUIRE(log.close());
      log = open_log(storage);
    }
  }
  for (std::int64_t time = -10; time < 4020; time += 7) {
    CAPTURE(time);
    REQUIRE(log.find(at(time)).value().value == first_at_or_after(times, time));
  }
}

TEST_CASE("find: finds nothing after the newest record, and the start before the oldest",
          "[log][find]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage);
  CHECK(log.find(at(0)).value() == Offset{0});
  fill_segments(log, 3);
  constexpr auto lowest = std::numeric_limits<std::int64_t>::min();
  constexpr auto highest = std::numeric_limits<std::int64_t>::max();
  for (int i = 0; i < 2; ++i) {
    CHECK(log.find(at(lowest)).value() == log.start_offset());
    CHECK(log.find(at(highest)).value() == log.end_offset());
    CHECK(log.find(std::chrono::sys_seconds::max()).value() == log.end_offset());
    CHECK(log.find(std::chrono::sys_seconds::min()).value() == log.start_offset());
    using Days =
        std::chrono::duration<std::int32_t, std::ratio<86400>>;  // as other libraries count
    CHECK(log.find(std::chrono::sys_time<Days>(Days(1))).value() == log.start_offset());
    CHECK(log.find(std::chrono::sys_time<Days>(Days(1'000'000))).value() == log.end_offset());
    CHECK(log.find(std::chrono::sys_time<std::chrono::nanoseconds>::max()).value() ==
          log.end_offset());
    REQUIRE(log.truncate_prefix({5}));
    CHECK(log.find(at(0)).value() == Offset{5});
    REQUIRE(log.close());
    log = open_log(storage);
  }
}

TEST_CASE("find: times may be fractions, and whatever else such a number can be", "[log][find]") {
  Log log = open_log(make_memory_storage());
  for (const std::int64_t time : {1000, 2000, 3000})
    REQUIRE(log.append({.timestamp = at(time)}, os_ack));
  const auto check = [&](auto unit) {
    const auto find = [&](double seconds) {
      const decltype(unit) time = std::chrono::duration<double>(seconds);
      return log.find(std::chrono::sys_time<decltype(unit)>(time)).value();
    };
    CHECK(find(1.5) == Offset{1});
    CHECK(find(2) == Offset{1});
    CHECK(find(2.0009) == Offset{1});
    CHECK(find(2.0011) == Offset{2});
    for (const double far : {9.3e15, 1e290, std::numeric_limits<double>::infinity()}) {
      CHECK(find(far) == Offset{3});
      CHECK(find(-far) == Offset{0});
    }
    CHECK(find(std::numeric_limits<double>::quiet_NaN()) == Offset{3});
  };
  check(std::chrono::duration<double, std::micro>());
  check(std::chrono::duration<double, std::milli>());
  check(std::chrono::duration<double>());
}

TEST_CASE("find: a record below the start is not found again", "[log][find]") {
  Log log = open_log(make_memory_storage());
  for (const std::int64_t time : {100, 500, 200, 300})
    REQUIRE(log.append({.timestamp = at(time)}, os_ack));
  CHECK(log.find(at(400)).value() == Offset{1});
  REQUIRE(log.truncate_prefix({2}));
  CHECK(log.find(at(400)).value() == Offset{4});
  CHECK(log.find(at(250)).value() == Offset{3});
}

TEST_CASE("find: works after a crash, when no index was written", "[log][find]") {
  const TempDir directory;
  std::vector<std::int64_t> times;
  Log log = open_log(directory.path());
  for (std::int64_t i = 0; i < 200; ++i) {
    times.push_back((i * 37) % 1000);
    REQUIRE(
        log.append({.value = bytes(std::string(300, 'x')), .timestamp = at(times.back())}, os_ack));
  }
  const Log beside = open_log(directory.path(), read_only());  // as a crash would leave it
  for (std::int64_t time = 0; time < 1010; time += 13)
    REQUIRE(beside.find(at(time)).value().value == first_at_or_after(times, time));
}

TEST_CASE("find: a range of times touches only the segments that it is in", "[log][find]") {
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage);
    const std::string value(1000, 'x');
    for (std::int64_t i = 0; i < 1500; ++i)
      REQUIRE(log.append({.value = varve::bytes(value), .timestamp = at(i)}, os_ack));
    REQUIRE(log.close());
  }
  const Log log = open_log(storage, read_only());
  const auto segments = log.segments();
  REQUIRE(segments.size() > 80);
  CHECK(log.metrics().segments_opened == 0);
  const OffsetRange middle = segments[40].offsets;
  const auto begin = log.find(at(static_cast<std::int64_t>(middle.begin.value) + 2));
  const auto end = log.find(at(static_cast<std::int64_t>(middle.end.value) + 2));
  CHECK(begin.value() == middle.begin + 2);
  CHECK(end.value() == middle.end + 2);
  Reader reader = log.reader(*begin, {.until = *end});
  std::uint64_t records = 0;
  for (const RecordView& record : reader) records += record.timestamp >= at(0);
  CHECK(records == *end - *begin);
  CHECK(log.metrics().segments_opened == 2);
}

TEST_CASE("find: what is damaged where it has to look is told", "[log][find]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  for (std::int64_t i = 0; i < 20; ++i)
    REQUIRE(log.append({.value = bytes("x"), .timestamp = at(i)}, os_ack));
  REQUIRE(log.close());
  REQUIRE(storage->flip_bit("00000000000000000000.log", 8 * 4300));
  log = open_log(storage, GENERATE(false, true) ? read_only() : small_log());
  CHECK(fails_with(log.find(at(5)), Errc::corrupt, {"00000000000000000000.log"}));
}

TEST_CASE("find: damage is told although the writer changes the log all the time",
          "[log][find][read_only]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log writer = open_log(storage);
  fill_segments(writer, 2);
  REQUIRE(writer.tick());
  REQUIRE(storage->flip_bit(writer.segments()[0].file, 8 * 5000));
  const auto outside = std::make_shared<FaultyStorage>(storage);
  const Log log = open_log(outside, read_only());
  int rolls = 0;
  outside->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::open || name != "MANIFEST" || rolls == 500) return;
    ++rolls;
    fill_segments(writer, writer.segments().size() + 1);
    REQUIRE(writer.tick());
  });
  CHECK(fails_with(log.find(at(0)), Errc::corrupt, {writer.segments()[0].file}));
  CHECK(rolls < 500);
}

TEST_CASE("find: in a replicated log no more is found than can be read", "[log][find][replica]") {
  const auto clock = std::make_shared<SettableEnvironment>(1, 1'000);
  const LoneReplica replica;
  Options options = replica.options();
  options.environment = clock;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(append_text(log, "agreed", {}));
  replica.replicator->agrees = false;
  for (int i = 0; i < 100; ++i) {
    clock->set(2'000 + i);
    REQUIRE(append_text(log, std::string(900, 'x'), {}));
  }
  REQUIRE(log.high_watermark() == Offset{1});
  for (const std::int64_t time : {1'500, 2'050, 2'099, 9'000})
    CHECK(log.find(Timestamp(std::chrono::milliseconds(time))).value() == Offset{1});
}

TEST_CASE("find: agrees with a scan, however records are stored", "[log][find][compaction]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const Compression runs{run_codec()};
  Compacting bench;
  bench.codecs = {runs.codec};
  bench.reopen();
  const bool ordered = GENERATE(false, true);  // about
  for (int round = 0; round < 60; ++round) {
    for (auto i = static_cast<std::int64_t>(random.below(20)); i > 0; --i) {
      const std::string key = "k" + std::to_string(random.below(40));
      const std::string value(random.below(random.one_in(8) ? 5000 : 300), 'x');
      const Record record{.key = bytes(key),
                          .value = bytes(value),
                          .timestamp = at(ordered ? 50 * round + i
                                                  : static_cast<std::int64_t>(random.below(3000)))};
      AppendOptions how = os_ack;
      if (random.one_in(4)) how.compression = &runs;
      REQUIRE(bench.log->append(record, how));
    }
    if (random.one_in(8)) REQUIRE(bench.log->compact());
    if (random.one_in(8)) bench.reopen();
    const auto time = static_cast<std::int64_t>(random.below(3100));
    CAPTURE(round, time);
    Offset wanted = bench.log->end_offset();
    Reader reader = bench.log->reader({0});
    for (const RecordView& record : reader)
      if (record.timestamp >= at(time)) wanted = std::min(wanted, record.offset);
    REQUIRE(bench.log->find(at(time)).value() == wanted);
  }
}

TEST_CASE("find: damage in a crashed log hides no intact record after it", "[log][find]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log writer = open_log(storage);
  while (writer.segments().size() < 3) {
    for (int i = 0; i < 10; ++i)
      REQUIRE(writer.append({.value = bytes(std::string_view("a value of some length")),
                             .timestamp = at(static_cast<std::int64_t>(writer.end_offset().value))},
                            os_ack));
    REQUIRE(writer.sync());
  }
  REQUIRE(storage->flip_bit("00000000000000000000.log", 8 * 5000));
  const Log log = open_log(storage, read_only());
  REQUIRE(!log.recovery().lost.empty());
  for (const SegmentInfo& segment : log.segments()) {
    const std::uint64_t last = segment.offsets.end.value - 1;
    const auto found = log.find(at(static_cast<std::int64_t>(last)));
    // That the damage is in the way may be told, but not that a later record is the first.
    CHECK((found ? *found == Offset{last} : found.error() == Errc::corrupt));
  }
}

TEST_CASE("find: agrees with a scan in large batches and many segments", "[log][find]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  Options options = small_log();
  options.segment_bytes = 128u << 10;
  Log log = open_log(make_memory_storage(), options);
  const std::string value(200, 'v');
  std::vector<std::int64_t> times;
  for (int round = 0; round < 40; ++round) {
    std::vector<Record> batch(random.between(1, 300), {.value = bytes(value)});
    for (Record& record : batch) {
      // Mostly in order, with a few records far ahead of their neighbours.
      const std::uint64_t time = times.size() + random.below(random.one_in(300) ? 1000 : 20);
      times.push_back(static_cast<std::int64_t>(time));
      record.timestamp = at(times.back());
    }
    REQUIRE(log.append(batch, os_ack));
    if (random.one_in(8)) {
      times.resize(times.size() - random.below(batch.size()));
      REQUIRE(log.truncate_suffix({times.size()}));
    }
    for (int search = 0; search < 25; ++search) {
      const std::uint64_t back = random.below(search % 2 == 0 ? times.size() : 300);
      const auto time = static_cast<std::int64_t>(times.size() + 30 - back);
      REQUIRE(log.find(at(time)).value() == Offset{first_at_or_after(times, time)});
    }
  }
}

TEST_CASE("find: a large batch is walked only once", "[log][find]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_log();
  options.segment_bytes = 1u << 20;
  Log log = open_log(storage, options);
  const std::string value(100, 'v');
  std::vector<Record> batch(5000, {.value = bytes(value)});
  for (std::size_t i = 0; i < batch.size(); ++i)
    batch[i].timestamp = at(static_cast<std::int64_t>(i));
  REQUIRE(log.append(batch));
  REQUIRE(log.find(at(4999)).value() == Offset{4999});
  // A search that walked the batch again would notice this.
  REQUIRE(storage->flip_bit(log.segments().front().file, std::uint64_t{8} * 100'000));
  CHECK(log.find(at(4000)).value() == Offset{4000});
  bool is_reported = false;
  for (std::int64_t time = 800; time < 1000; time += 10)
    is_reported = is_reported || fails_with(log.find(at(time)), Errc::corrupt);
  CHECK(is_reported);
}

}  // namespace
}  // namespace varve::test
