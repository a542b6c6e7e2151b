#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/run_codec.hpp"

namespace varve::test {
namespace bounded_log_tests {

using namespace std::chrono_literals;

constexpr std::uint64_t limit = std::uint64_t{4} * small_segment;

Options bounded(std::uint64_t retention_bytes = 0, Options options = small_log()) {
  options.log_bytes_max = limit;
  options.retention.bytes = retention_bytes;
  return options;
}

void fill_up(Log& log) {
  Result<Offset> last = Offset{};
  for (int i = 0; last && i < 5000; ++i) last = append_text(log, std::string(1000, 'x'));
  REQUIRE(fails_with(last, Errc::full, {"log_bytes_max"}));
}

struct RoomWatch {
  explicit RoomWatch(const Log& log)
      : watch(
            log.watch_room([this](const Result<void>& room) { called.set_value(room); }).value()) {}
  Result<void> get() {
    REQUIRE(result.wait_for(30s) == std::future_status::ready);
    return result.get();
  }
  bool is_pending() const { return result.wait_for(10ms) == std::future_status::timeout; }

  std::promise<Result<void>> called{};
  std::future<Result<void>> result = called.get_future();
  Watch watch;
};

TEST_CASE("bounded log: refuses at its limit, also after a restart", "[log][bounded]") {
  const auto storage = make_memory_storage();
  Options options = bounded();
  if (GENERATE(false, true)) options.compression.codec = run_codec();
  Log log = open_log(storage, options);
  fill_up(log);
  CHECK(log.metrics().bytes > limit - small_segment);
  CHECK(log.metrics().bytes < limit + 4096 + 2000);
  CHECK(fails_with(append_text(log, "x", {.room_timeout = 3ms}), Errc::full));
  CHECK(log.metrics().appends_refused == 2);
  REQUIRE(log.close());
  log = open_log(storage, options);
  CHECK(fails_with(append_text(log, "x"), Errc::full));
  CHECK(read_values(log, {0}).size() == log.end_offset().value);
  REQUIRE(log.truncate_prefix(log.end_offset()));
  CHECK(append_text(log, "x"));
}

TEST_CASE("bounded log: a replica proposes nothing at its limit", "[log][bounded]") {
  const LoneReplica replica;
  Log log = open_log(make_memory_storage(), bounded(0, replica.options()));
  fill_up(log);
  CHECK(log.metrics().bytes < limit + 4096 + 2000);
}

TEST_CASE("bounded log: a replica waits for its own room only", "[log][bounded]") {
  const LoneReplica replica;
  Log log = open_log(make_memory_storage(), bounded(0, replica.options()));
  replica.replicator->refusal = Error(Errc::full, "the leader is full");
  CHECK(fails_with(append_text(log, "x"), Errc::full, {"leader"}));
  fill_up(log);
  auto append =
      std::async(std::launch::async, [&] { return append_text(log, "x", {.room_timeout = 30s}); });
  CHECK(append.wait_for(10ms) == std::future_status::timeout);
  replica.log().release(replica.log().end());
  REQUIRE(log.truncate_prefix(log.end_offset()));
  CHECK(append.get());
}

TEST_CASE("bounded log: is never full while retention can delete", "[log][bounded]") {
  const auto storage = make_memory_storage();
  if (GENERATE(false, true)) {  // one segment from earlier settings exceeds the limit
    Log earlier = open_log(storage, {.segment_bytes = 8 * small_segment});
    fill_segments(earlier, 1, 100'000);
    REQUIRE(earlier.roll());
  }
  Log log = open_log(storage, bounded(limit / 2));
  for (int i = 0; i < 400; ++i) REQUIRE(append_text(log, std::string(1000, 'x')));
  CHECK(log.start_offset() > Offset{0});
}

TEST_CASE("bounded log: a segment from larger settings ends at the new size", "[log][bounded]") {
  const auto storage = make_memory_storage();
  const bool replicated = GENERATE(false, true);
  const std::size_t bytes = GENERATE(10U, 1000U, 11'000U);  // in the open frame, or in their own
  CAPTURE(replicated, bytes);
  const LoneReplica replica;
  const LoneReplica restarted;
  Options earlier = replicated ? replica.options() : small_log();
  earlier.segment_bytes = 1u << 20;
  Log log = open_log(storage, earlier);
  REQUIRE(append_text(log, "first"));
  REQUIRE(log.close());
  log = open_log(storage, bounded(0, replicated ? restarted.options() : with_still_clock()));
  Result<Offset> last = Offset{};
  for (std::size_t sum = 0; last && sum < 2 * limit; sum += bytes)
    last = append_text(log, std::string(bytes, 'x'));
  CHECK(fails_with(last, Errc::full));
  for (const SegmentInfo& segment : log.segments()) CHECK(segment.bytes <= small_segment);
}

TEST_CASE("bounded log: rejects settings that would stay full", "[log][bounded]") {
  CHECK(fails_with(
      Log::open(make_memory_storage(), {.segment_bytes = 4u << 20, .log_bytes_max = 4u << 20}),
      Errc::invalid_argument, {"segment_bytes"}));
  CHECK(fails_with(Log::open(make_memory_storage(), {.log_bytes_max = 20'000}),
                   Errc::invalid_argument, {"log_bytes_max"}));
  Log log = open_log(make_memory_storage(), bounded());
  CHECK(log.set_retention({.bytes = limit / 2}));
  CHECK(fails_with(log.set_retention({.bytes = limit / 2 + 1}), Errc::invalid_argument));
}

TEST_CASE("bounded log: waits end when a pin moves or the log closes", "[log][bounded]") {
  Options options = bounded(1);
  options.background = Background::thread;
  Log log = open_log(make_memory_storage(), options);
  Pin pin = log.pin({0}).value();
  fill_up(log);
  RoomWatch room(log);
  // A deferred append leaves it to the background to notice the move.
  auto append = std::async(GENERATE(std::launch::async, std::launch::deferred),
                           [&] { return append_text(log, "x", {.room_timeout = 30s}); });
  CHECK(room.is_pending());
  if (GENERATE(false, true)) {
    pin.move_to(log.end_offset());
    CHECK(room.get());
    CHECK(append.get());
  } else {
    REQUIRE(log.close());
    CHECK(fails_with(room.get(), Errc::closed));
    CHECK(fails_with(append.get(), Errc::closed));
  }
}

TEST_CASE("bounded log: a watch waits for room in the append queue", "[log][bounded]") {
  Options options = small_log();
  options.async_bytes_max = 1;
  Log log = open_log(make_memory_storage(), options);
  CHECK(RoomWatch(log).get());
  REQUIRE(log.append_async(Record(), {}, {}));
  REQUIRE(!log.append_async(Record(), {}, {}));
  RoomWatch room(log);
  CHECK(room.is_pending());
  REQUIRE(log.tick());
  CHECK(room.get());
  CHECK(log.append_async(Record(), {}, {}));
}

TEST_CASE("bounded log: derives its segment size from the limit", "[log][bounded]") {
  Options options{.background = Background::manual, .log_bytes_max = 1u << 20};
  const std::size_t largest = GENERATE(100'000U, 300'000U);
  if (largest > 100'000) options.batch_bytes_max = 400'000;
  Log log = open_log(make_memory_storage(), options);
  CHECK(append_text(log, std::string(largest, 'x')));
  fill_up(log);
  CHECK(log.metrics().bytes > 1u << 19);
  CHECK(log.metrics().bytes < (1u << 20) + 4096 + 2000);
}

TEST_CASE("bounded log: append_async waits for the queue and for the log", "[log][bounded]") {
  Options options = bounded();
  options.background = Background::thread;
  options.async_bytes_max = 1;
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 100; ++i) REQUIRE(log.append_async(Record(), {.room_timeout = 30s}, {}));
  CHECK(log.end_offset() == Offset{100});
  fill_up(log);
  CHECK(fails_with(log.append_async(Record(), {.room_timeout = 3ms}, {}), Errc::full));
  const Offset end = log.end_offset();
  auto queued = std::async(std::launch::async,
                           [&] { return log.append_async(Record(), {.room_timeout = 30s}, {}); });
  CHECK(queued.wait_for(10ms) == std::future_status::timeout);
  REQUIRE(log.truncate_prefix(end));
  CHECK(queued.get());
  CHECK(log.end_offset() == end + 1);
}

Result<Offset> put(Log& log, int key, bool deletes = false) {
  const std::string name = std::to_string(key);
  const std::string value(1000, 'x');
  Record record{.key = bytes(name)};
  if (!deletes) record.value = bytes(value);
  return log.append(record, {.ack = Ack::os, .room_timeout = deletes ? 0s : 30s});
}

TEST_CASE("bounded log: a full compacted log compacts itself", "[log][bounded]") {
  Options options = bounded();
  options.background = GENERATE(Background::manual, Background::thread);
  options.compaction = Compaction{.min_dirty_ratio = 1};
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 200; ++i) REQUIRE(put(log, i % 25));
  CHECK(log.metrics().bytes < limit + 4096 + 2000);
}

TEST_CASE("bounded log: tombstones empty a log that is full of live keys", "[log][bounded]") {
  Options options = bounded();
  options.background = GENERATE(Background::manual, Background::thread);
  options.compaction = Compaction{};
  if (GENERATE(false, true)) options.compression.codec = run_codec();
  Log log = open_log(make_memory_storage(), options);
  int keys = 0;
  const std::string value = Random(1).text(1000);
  while (log.append({.key = bytes(std::to_string(keys)), .value = bytes(value)}, os_ack)) ++keys;
  const std::vector<Record> mixed{{.key = bytes("0")}, {.key = bytes("1"), .value = bytes("v")}};
  CHECK(fails_with(log.append(mixed), Errc::full));
  for (int key = 0; key < keys; ++key) REQUIRE(put(log, key, /*deletes=*/true));
  CHECK(put(log, keys));
}

TEST_CASE("bounded log: tombstones are bounded too, until they expire", "[log][bounded]") {
  const auto clock = std::make_shared<SettableEnvironment>();
  Options options = bounded();
  options.environment = clock;
  options.compaction = Compaction{.delete_retention = 1h};
  Log log = open_log(make_memory_storage(), options);
  int keys = 0;
  while (keys < 1000 && log.append({.key = bytes(std::string(500, 'k') + std::to_string(keys))}))
    ++keys;
  CHECK(log.metrics().bytes <= limit + std::uint64_t{2} * small_segment + 4096 + 1000);
  REQUIRE(log.tick());
  clock->set(10'000'000);
  CHECK(put(log, 0));
}

TEST_CASE("bounded log: append_async does not wait in another log's handler", "[log][bounded]") {
  Options options = bounded();
  options.background = Background::thread;
  Log full = open_log(make_memory_storage(), options);
  fill_up(full);
  std::promise<Result<void>> queued;
  Log other = open_log(make_memory_storage(), Options());
  REQUIRE(other.append_async(Record(), {}, [&](const Result<OffsetRange>&) {
    queued.set_value(full.append_async(Record(), {.room_timeout = 10s}, {}));
  }));
  CHECK(queued.get_future().get());
}

}  // namespace bounded_log_tests
}  // namespace varve::test
