// A read-only open beside a running writer verifies only the frame headers of a large segment.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replica.hpp"
#include "support/metered_storage.hpp"
#include "support/storage_files.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace open_beside_writer_tests {

Timestamp at_ms(std::uint64_t ms) { return Timestamp(std::chrono::milliseconds(ms)); }

std::shared_ptr<StorageBackend> memory_copy(StorageBackend& storage) {
  auto copy = make_memory_storage();
  write_files(*copy, copy_files(storage));
  return copy;
}

struct BusyLog {
  explicit BusyLog(Options options = small_log())
      : writer(open_log(storage, large(std::move(options)))) {}

  static Options large(Options options) {
    options.segment_bytes = 4u << 20;
    return options;
  }

  void append(Random& random, int appends) {
    for (int i = 0; i < appends; ++i) {
      const std::string value = "<" + std::to_string(times.size()) + ">" + std::string(500, 'v');
      std::vector<Record> batch(random.one_in(5) ? random.between(2, 40) : 1,
                                {.value = bytes(value)});
      for (Record& record : batch)
        record.timestamp = times.emplace_back(at_ms(times.size() + random.below(500)));
      REQUIRE(writer.append(batch, {.ack = random.one_in(30) ? Ack::disk : Ack::os}));
    }
  }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log writer;
  std::vector<Timestamp> times;
};

TEST_CASE("open beside a writer: agrees with a full scan", "[log][read_only]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const LoneReplica replica;
  BusyLog busy(GENERATE(false, true) ? replica.options() : small_log());
  busy.append(random, 200);
  const Options reading = read_only();
  for (int round = 0; round < 4; ++round) {
    busy.append(random, 20);
    const Log log = open_log(busy.storage, reading);
    const Log scanned = open_log(memory_copy(*busy.storage), reading);  // has no writer
    CHECK(log.recovery().records_scanned < scanned.recovery().records_scanned / 2);
    CHECK(log.end_offset() == busy.writer.end_offset());
    CHECK(log.durable_offset() == scanned.durable_offset());
    CHECK(read_values(log, {0}) == read_values(scanned, {0}));

    const auto check_times = [&] {
      for (int search = 0; search < 20; ++search) {
        const Timestamp time = at_ms(random.below(busy.times.size() + 600));
        REQUIRE(log.find(time).value() == busy.writer.find(time).value());
      }
    };
    check_times();
    busy.append(random, 5);
    if (round == 3) {
      REQUIRE(busy.writer.roll());
      REQUIRE(append_text(busy.writer, "after", {}));
    }
    check_times();
    CHECK(log.segments().front().newest == std::ranges::max(busy.times));
    busy.append(random, 5);
    check_times();
  }
}

TEST_CASE("open beside a writer: damage is reported when it is read", "[log][read_only]") {
  Random random(1);
  BusyLog busy;
  busy.append(random, 200);
  REQUIRE(busy.writer.sync());
  const Offset damaged = busy.writer.end_offset();
  busy.append(random, 20);
  REQUIRE(busy.writer.sync());
  const std::string name = busy.writer.segments().front().file;
  const std::size_t value =
      text(copy_files(*busy.storage).at(name)).find("<" + std::to_string(damaged.value) + ">");
  // The record begins a frame, so its header is just before it.
  const bool in_header = GENERATE(false, true);
  REQUIRE(busy.storage->flip_bit(name, 8 * (in_header ? value - 30 : value)));

  const Log log = open_log(busy.storage, read_only());
  CHECK(log.recovery().lost.empty() == !in_header);
  CHECK(log.end_offset() == busy.writer.end_offset());
  CHECK(log.read(damaged - 1));
  CHECK(fails_with(log.read(damaged), Errc::corrupt));
  CHECK(log.read(log.end_offset() - 1));
  CHECK_FALSE(open_log(memory_copy(*busy.storage), read_only()).recovery().lost.empty());
}

// Appends values that begin with their offsets, of sizes that `next_size` chooses.
template <class NextSize>
void fill_bytes(Log& log, std::uint64_t bytes, const NextSize& next_size) {
  for (std::uint64_t done = 0; done < bytes;) {
    std::string value = "<" + std::to_string(log.end_offset().value) + ">";
    value.resize(next_size());  // zeros, as after the end of a log
    REQUIRE(append_text(log, value));
    done += value.size();
  }
}

bool has_own_offset(const Log& log, Offset offset) {
  const auto record = log.read(offset);
  return record && record->value->starts_with("<" + std::to_string(offset.value) + ">");
}

TEST_CASE("open beside a writer: a full segment costs about as much as an empty one",
          "[log][read_only]") {
  const std::size_t size = GENERATE(1000U, 20'000U);
  const auto storage = make_memory_storage();
  Log writer = open_log(storage, {.background = Background::manual});
  const auto cost_after = [&](std::uint64_t bytes) {
    fill_bytes(writer, bytes, [&] { return size; });
    REQUIRE(writer.tick());  // prepares pages after the end
    const auto metered = std::make_shared<MeteredStorage>(storage);
    CHECK(has_own_offset(open_log(metered, read_only()), writer.end_offset() - 1));
    return metered->take_cost();
  };
  const auto empty = cost_after(1);
  const auto full = cost_after(24u << 20);
  CHECK(full.reads <= empty.reads + 40);
  CHECK(full.bytes <= empty.bytes + 30 * (size + 4096));
  CHECK(empty.bytes <= 200'000);
}

TEST_CASE("open beside a writer: finds every record that it has skipped", "[log][read_only]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  Random random(seed);
  const LoneReplica replica;
  BusyLog busy(GENERATE(false, true) ? replica.options() : small_log());
  const std::uint64_t large_one_in = GENERATE(5U, 100U, 100'000U);
  fill_bytes(busy.writer, 1u << 20, [] { return 5000U; });
  REQUIRE(busy.writer.sync());
  fill_bytes(busy.writer, 2u << 20,
             [&] { return random.between(20, random.one_in(large_one_in) ? 300'000 : 3000); });
  const Offset end = busy.writer.high_watermark();

  const Log log = open_log(busy.storage, read_only());
  const Log scanned = open_log(memory_copy(*busy.storage), read_only());
  CHECK(log.recovery().bytes_scanned + 900'000 < scanned.recovery().bytes_scanned);
  CHECK(log.end_offset() == scanned.end_offset());
  CHECK(log.durable_offset() == scanned.durable_offset());
  for (int i = 0; i < 50; ++i)  // the first ones search the file, and the others use an index
    REQUIRE(has_own_offset(log, {random.below(end.value)}));
  CHECK(log.find(Timestamp()).value() == Offset{0});
  const Log fresh = open_log(busy.storage, read_only());
  CHECK((read_values(fresh, end, {.newest_first = true}) ==
         read_values(scanned, end, {.newest_first = true})));
}

TEST_CASE("open beside a writer: skipped damage is reported when it is read", "[log][read_only]") {
  BusyLog busy;
  fill_bytes(busy.writer, 3u << 20, [] { return 5000U; });
  REQUIRE(busy.writer.sync());
  const std::string name = busy.writer.segments().front().file;
  const std::size_t value = text(copy_files(*busy.storage).at(name)).find("<100>");
  REQUIRE(busy.storage->flip_bit(name, 8 * (value - 30)));

  const Log log = open_log(busy.storage, read_only());
  for (int i = 0; i < 10; ++i) {
    CHECK(has_own_offset(log, {99}));
    CHECK(fails_with(log.read({100}), Errc::corrupt));
    CHECK(has_own_offset(log, {101}));
  }
}

}  // namespace open_beside_writer_tests
}  // namespace varve::test
