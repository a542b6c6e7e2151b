// What a writer that is open only briefly owes to the log, and what opening costs as a log ages.
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "support/comes_true.hpp"
#include "support/compacting.hpp"
#include "support/log_tools.hpp"
#include "support/metered_storage.hpp"
#include "support/page_cache.hpp"
#include "support/storage_files.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace short_opens_tests {

using std::chrono::hours;

constexpr std::uint32_t segment_bytes = 128u << 10;

// Writers whose background never gets through a pass.
struct Turns {
  Turns() {
    options.segment_bytes = segment_bytes;
    options.environment = clock;
    options.compaction.emplace().bytes_per_second = 1;
  }

  // Appends that many records of 4 KB, of `keys` keys, and closes.
  Metrics write(std::uint64_t records, std::uint64_t keys = 10) {
    Log log = open_log(storage, options);
    for (std::uint64_t i = 0; i < records; ++i)
      REQUIRE(put(log, std::to_string(log.end_offset().value % keys), std::string(4000, 'v')));
    REQUIRE(log.close());
    return log.metrics();
  }

  void import(std::uint64_t records, std::uint64_t keys = 10) {
    const auto compaction = std::exchange(options.compaction, std::nullopt);
    write(records, keys);
    options.compaction = compaction;
  }

  std::size_t records() const { return offsets_of(open_log(storage, read_only())).size(); }

  Options options;
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
};

TEST_CASE("short opens: writers with default options keep a log compacted", "[short_opens]") {
  Turns turns;
  turns.options.compaction.emplace();
  for (int i = 0; i < 40; ++i) turns.write(20);
  CHECK(turns.records() < 150);
}

TEST_CASE("short opens: each closing compacts a share of a backlog", "[short_opens]") {
  Turns turns;
  turns.import(1000);
  const Metrics first = turns.write(1);
  CHECK(first.compaction_bytes_removed > 0);
  CHECK(first.compaction_bytes_removed <= 1100u << 10);
  const Metrics larger = turns.write(60);
  CHECK(larger.compaction_bytes_removed > 1500u << 10);
  CHECK(larger.compaction_bytes_removed <= 2000u << 10);
  for (int i = 0; i < 2; ++i) turns.write(1);
  CHECK(turns.records() < 80);
}

TEST_CASE("short opens: a pass that cannot be split falls to a writer that rolls",
          "[short_opens]") {
  Turns turns;
  turns.write(400, 400);
  turns.import(500, 400);
  {
    Log log = open_log(turns.storage);
    REQUIRE(log.roll());
  }
  CHECK(turns.write(1, 400).compactions == 0);
  CHECK(turns.write(40, 400).compactions == 1);
  CHECK(turns.records() < 600);
}

TEST_CASE("short opens: compaction gets past a damaged segment", "[short_opens]") {
  Turns turns;
  turns.import(1000);
  const std::string first = open_log(turns.storage, read_only()).segments().front().file;
  REQUIRE(turns.storage->flip_bit(first, 8 * 20'000));
  CHECK(turns.write(40).compaction_records_removed > 900);
}

TEST_CASE("short opens: closing leaves compaction alone where it must", "[short_opens]") {
  Turns turns;
  turns.import(400);
  SECTION("the application ticks") { turns.options.background = Background::manual; }
  SECTION("it has hooks") {
    turns.options.compaction->limit = [] { return offset_max; };
  }
  CHECK(turns.write(40).compactions == 0);
}

TEST_CASE("short opens: a writer that has had time for a pass owes only a small one",
          "[short_opens]") {
  Turns turns;
  Log log = open_log(turns.storage, turns.options);
  for (int i = 0; i < 800; ++i) {
    REQUIRE(put(log, std::to_string(i % 10), std::string(4000, 'v')));
    if (i == 50) REQUIRE(log.compact());
  }
  const std::uint64_t before = log.metrics().compaction_bytes_removed;
  REQUIRE(log.close());
  CHECK(log.metrics().compaction_bytes_removed - before <= 1u << 20);
}

TEST_CASE("short opens: a pass that fails at closing is left to the next writer", "[short_opens]") {
  Turns turns;
  turns.storage->inject({.ops = {StorageOp::write},
                         .name = ".compact",
                         .error = std::make_error_code(std::errc::no_space_on_device)});
  CHECK(turns.write(100).compactions_failed == 1);
  CHECK(open_log(turns.storage, read_only()).recovery().clean);
  CHECK(turns.write(1).compactions == 1);
}

TEST_CASE("short opens: tombstones expire in a log that gets no appends", "[short_opens]") {
  Turns turns;
  turns.options.compaction->expire_when_idle = true;
  {
    Log log = open_log(turns.storage, turns.options);
    REQUIRE(put(log, "key", std::nullopt));
    REQUIRE(log.roll());
  }
  CHECK(turns.write(0).compactions == 0);
  CHECK(turns.records() == 1);
  turns.clock->set(turns.clock->now().time_since_epoch().count() + 25 * 3'600'000);
  turns.write(0);
  CHECK(turns.records() == 0);
}

TEST_CASE("short opens: a daily writer deletes what is too old", "[short_opens]") {
  Turns turns;
  turns.options.compaction.reset();
  turns.options.retention.age = hours(1);
  for (std::int64_t day = 1; day <= 20; ++day) {
    turns.clock->set(day * 86'400'000);
    turns.write(1);
    REQUIRE(turns.records() == 1);
  }
  CHECK(files_ending(*turns.storage, ".log") == 1);
}

// A day later for the thread that has created it, so that nothing expires in the background.
struct LateForOwner final : Environment {
  Timestamp now() noexcept override {
    return Timestamp(hours(std::this_thread::get_id() == owner && is_late ? 25 : 1));
  }
  std::uint64_t random() noexcept override { return numbers.random(); }

  const std::thread::id owner = std::this_thread::get_id();
  bool is_late = false;
  SettableEnvironment numbers;
};

TEST_CASE("short opens: a pin that ends just before its log still holds", "[short_opens]") {
  Turns turns;
  const auto clock = std::make_shared<LateForOwner>();
  const bool is_pinned = GENERATE(false, true);
  {
    Log log = open_log(turns.storage, {.retention = {.age = hours(1)}, .environment = clock});
    std::optional<Pin> pin;
    if (is_pinned) pin = log.pin({0}).value();
    REQUIRE(append_text(log, "unsent"));
    REQUIRE(log.roll());
    clock->is_late = true;
  }
  CHECK(turns.records() == (is_pinned ? 1 : 0));
}

TEST_CASE("short opens: a closed log does not end in a large page", "[short_opens][linux]") {
  const TempDir directory;
  Log log = open_log(directory.path(), Options());
  const std::string value(2000, 'x');
  for (int i = 0; i < 12'000; ++i) log.append({.value = bytes(value)}, os_ack).value();
  std::optional<Log> tailer;
  if (GENERATE(false, true)) tailer.emplace(open_log(directory.path(), read_only(Options())));
  REQUIRE(log.close());
  log = open_log(directory.path(), Options());
  for (int i = 0; i < 10; ++i) REQUIRE(log.append({.value = bytes(value)}));
  const std::uint64_t before = disk_bytes_written();
  for (int i = 0; i < 20; ++i) REQUIRE(log.append({.value = bytes(value)}));
  CHECK((disk_bytes_written() - before) / 20 <= 128u << 10);
}

TEST_CASE("short opens: old segments leave the page cache", "[short_opens][linux]") {
  const TempDir directory;
  if (!has_medium(directory.path())) return;
  Options options;
  options.segment_bytes = segment_bytes;
  options.page_cache_bytes = segment_bytes;
  for (int i = 0; i < 16; ++i) {
    Log log = open_log(directory.path(), options);
    REQUIRE(append_text(log, std::string(50'000, 'x')));
  }
  const auto segments = open_log(directory.path(), read_only()).segments();
  REQUIRE(segments.size() == 8);
  for (std::size_t i = 0; i < 5; ++i) CHECK(cached_bytes(directory.path() / segments[i].file) == 0);
}

// ---- ageing ------------------------------------------------------------------------------------

MeteredStorage::Cost cost_of_opening(const std::shared_ptr<StorageBackend>& storage) {
  const auto metered = std::make_shared<MeteredStorage>(storage);
  const Log log = open_log(metered);
  return metered->take_cost();
}

TEST_CASE("ageing: opening reads no more after many crashes than after one", "[short_opens]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto crash = [&](int times) {
    for (int i = 0; i < times; ++i) {
      Log log = open_log(storage);
      REQUIRE(append_text(log, "done", {}));
      REQUIRE(storage->cut_power({.keep = 1}));
    }
    Log log = open_log(storage);
    REQUIRE(append_text(log, "closed"));
  };
  crash(1);
  const auto young = cost_of_opening(storage);
  crash(300);
  const auto old = cost_of_opening(storage);
  CHECK(old.opens == young.opens);
  CHECK(old.reads == young.reads);
}

TEST_CASE("ageing: an idle tailer reads only the heads of the manifest", "[short_opens]") {
  const auto storage = make_memory_storage();
  Log writer = open_log(storage);
  for (int i = 0; i < 300; ++i) REQUIRE(append_text(writer, std::string(9000, 'x')));
  REQUIRE(writer.tick());
  const auto metered = std::make_shared<MeteredStorage>(storage);
  const Log log = open_log(metered, read_only(Options()));
  REQUIRE(read_values(log, {0}).size() == 300);  // from here on, a timer looks for deleted segments
  (void)metered->take_cost();
  REQUIRE(comes_true([&] {  // its first round reads the manifest
    const auto round = metered->take_cost();
    return round.reads != 0 && round.bytes <= 64 * round.reads;
  }));
  Reader reader = log.reader(log.end_offset());
  for (int i = 0; i < 5; ++i)
    CHECK_FALSE(reader.wait(std::chrono::milliseconds(25)).value_or(false));
  const auto idle = metered->take_cost();
  CHECK(idle.bytes <= 64 * idle.reads);
}

}  // namespace short_opens_tests
}  // namespace varve::test
