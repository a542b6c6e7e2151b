// A clock that was wrong for a while and was then corrected.
#include <chrono>
#include <memory>
#include <string>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/run_codec.hpp"

namespace varve::test {
namespace clock_skew_tests {

using namespace std::chrono_literals;
constexpr std::chrono::milliseconds ten_years = 3650 * 24h;

struct Warnings final : Logger {
  void log(const LogEvent& event) override { count += event.name == "clock_skew"; }
  int count = 0;
};

struct Skewed {
  Skewed() {
    options.environment = clock;
    options.logger = warnings;
  }
  void advance(std::chrono::milliseconds by) const {
    clock->set((clock->now() + by).time_since_epoch().count());
  }
  void append(Log& log, int records) const {
    while (records-- > 0) REQUIRE(log.append({bytes("key"), bytes(value)}, os_ack));
  }
  void append_ahead(Log& log) const {
    advance(ten_years);
    append(log, 1);
    advance(-ten_years);
  }

  std::shared_ptr<SettableEnvironment> clock =
      std::make_shared<SettableEnvironment>(1, 1'750'000'000'000);
  std::shared_ptr<Warnings> warnings = std::make_shared<Warnings>();
  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  Options options = small_log();
  std::string value = std::string(200, 'x');
};

TEST_CASE("clock skew: every kind of append gets the corrected time", "[log][clock]") {
  Skewed test;
  if (GENERATE(false, true)) test.options.compression.codec = run_codec();
  if (GENERATE(false, true)) test.options.replicator = LoneReplica().replicator;
  Log log = open_log(test.storage, test.options);
  test.append_ahead(log);
  const Timestamp ahead = test.clock->now() + ten_years;
  for (const std::string& value :
       {std::string("x"), std::string(6000, 'x'), Random(1).text(6000)}) {
    test.advance(1s);
    const auto record = log.read(append_text(log, value, {}).value()).value();
    CHECK(record.timestamp == test.clock->now());
    CHECK(record.append_time == ahead);
    REQUIRE(log.tick());
  }
  CHECK(test.warnings->count == 1);
}

TEST_CASE("clock skew: a small step back leaves timestamps in order", "[log][clock]") {
  const Skewed test;
  Log log = open_log(test.storage, test.options);
  test.append(log, 1);
  test.advance(-59s);
  test.append(log, 1);
  REQUIRE(log.tick());
  CHECK(log.read({1}).value().timestamp == log.read({0}).value().timestamp);
  CHECK(test.warnings->count == 0);
}

TEST_CASE("clock skew: retention deletes old records and only those", "[log][clock]") {
  Skewed test;
  test.options.retention.age = 72h;
  const int per_day = GENERATE(1, 15, 100);
  const bool restarts = GENERATE(false, true);
  CAPTURE(per_day, restarts);
  Log log = open_log(test.storage, test.options);
  test.append_ahead(log);
  const auto days = [&](std::uint64_t count) {
    return count * static_cast<std::uint64_t>(per_day);
  };
  for (std::uint64_t day = 1; day <= 40; ++day) {
    test.advance(24h);
    if (restarts) {
      REQUIRE(log.close());
      log = open_log(test.storage, test.options);
    }
    test.append(log, per_day);
    REQUIRE(log.tick());
    REQUIRE(log.end_offset() - log.start_offset() >= days(std::min<std::uint64_t>(day, 3)));
    REQUIRE(log.end_offset() - log.start_offset() <= days(10) + 1);
  }
  for (int day = 0; day < 10; ++day) {
    test.advance(24h);
    REQUIRE(log.tick());
  }
  CHECK(log.start_offset() == log.end_offset());
}

TEST_CASE("clock skew: a clock that was behind makes nothing expire early", "[log][clock]") {
  Skewed test;
  test.options.retention.age = 24h;
  Log log = open_log(test.storage, test.options);
  test.append(log, 200);
  test.advance(-ten_years);
  for (int i = 0; i < 3; ++i) {
    test.append(log, 200);
    REQUIRE(log.tick());
  }
  test.advance(ten_years + 1h);
  REQUIRE(log.tick());
  CHECK(log.start_offset() == Offset{0});
}

TEST_CASE("clock skew: search by time passes the record from the future", "[log][clock]") {
  const Skewed test;
  Log log = open_log(test.storage, test.options);
  const Timestamp begin = test.clock->now();
  test.append(log, 10);
  test.append_ahead(log);
  for (int hour = 0; hour < 5; ++hour) {
    test.advance(1h);
    test.append(log, 100);
  }
  const Log reader = open_log(test.storage, read_only(test.options));
  for (const Log* one : {&std::as_const(log), &reader}) {
    CHECK(one->find(begin).value() == Offset{0});
    CHECK(one->find(begin + 1h).value() == Offset{10});  // it may be as recent as that
    CHECK(one->find(begin + 2h).value() == Offset{111});
    CHECK(one->find(begin + 5h).value() == Offset{411});
    CHECK(one->find(begin + 5h + 1s).value() == Offset{511});
    CHECK(one->find(begin + ten_years).value() == Offset{10});
  }
}

TEST_CASE("clock skew: compaction lags and tombstones recover", "[log][clock]") {
  Skewed test;
  test.options.compaction = Compaction{.min_dirty_ratio = 0, .min_lag = 1h};
  Log log = open_log(test.storage, test.options);
  test.advance(ten_years);
  REQUIRE(log.append({.key = bytes("deleted")}));
  REQUIRE(log.roll());
  CHECK(log.compact().value().tombstones_kept == 1);
  test.advance(-ten_years);
  for (int round = 0; round < 3; ++round) {
    test.append(log, 10);
    REQUIRE(log.roll());
    REQUIRE(log.tick());
    CHECK(log.read(log.end_offset() - 2));
    test.advance(25h);
    REQUIRE(log.tick());
    CHECK(!log.read(log.end_offset() - 2));
  }
  CHECK(read_values(log, {0}).size() == 1);
}

struct DoubtedClock final : Environment {
  Timestamp now() noexcept override { return date; }
  Timestamp expiry_horizon() noexcept override { return certain; }
  std::uint64_t random() noexcept override { return numbers.random(); }

  Timestamp date{5 * ten_years};
  Timestamp certain{};
  SettableEnvironment numbers;
};

TEST_CASE("clock skew: segments, pins and tombstones wait for the expiry time", "[log][clock]") {
  const auto clock = std::make_shared<DoubtedClock>();
  const std::string kind = GENERATE("segment", "pin", "tombstone");
  CAPTURE(kind);
  Options options = small_log();
  options.environment = clock;
  if (kind == "tombstone")
    options.compaction = Compaction{.delete_retention = 24h};
  else
    options.retention.age = kind == "pin" ? 1h : 24h;
  Log log = open_log(make_memory_storage(), options);
  REQUIRE(log.append({.key = bytes("deleted")}));
  REQUIRE(log.append({bytes("kept"), bytes("value")}));
  REQUIRE(log.roll());
  if (kind == "pin") REQUIRE(log.pin("audit", {0}, {.expire_after = 24h}));
  const auto survives = [&] {
    if (options.compaction) REQUIRE(log.compact());
    REQUIRE(log.tick());
    return log.read({0}).has_value();
  };
  CHECK(survives());
  clock->certain = clock->date + 23h;
  clock->date += ten_years;
  CHECK(survives());
  clock->certain += 2h;
  CHECK(!survives());
}

TEST_CASE("clock skew: retention by size goes on while the time is unknown", "[log][clock]") {
  const auto clock = std::make_shared<DoubtedClock>();
  Skewed test;
  test.options.environment = clock;
  test.options.retention.bytes = 1;
  Log log = open_log(test.storage, test.options);
  const std::chrono::milliseconds life{GENERATE(1, 1000)};
  REQUIRE(log.pin("name", Offset{0}, {.expire_after = life}));
  clock->date += 1h;
  test.append(log, 200);
  REQUIRE(log.tick());
  CHECK((log.start_offset() > Offset{0}) == (life == 1ms));
}

}  // namespace clock_skew_tests
}  // namespace varve::test
