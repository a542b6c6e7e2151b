#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"

namespace varve::test {
namespace drop_oldest_tests {

using namespace std::chrono_literals;

constexpr std::uint64_t limit = std::uint64_t{4} * small_segment;
const std::string sample(1000, 'x');

Options buffer() {
  Options options = small_log();
  options.log_bytes_max = limit;
  options.drop_oldest = true;
  return options;
}

void add_samples(Log& log, int count) {
  for (int i = 0; i < count; ++i) REQUIRE(append_text(log, sample));
}

TEST_CASE("drop oldest: needs a limit, and no replicator", "[log][drop_oldest]") {
  CHECK(fails_with(Log::open(make_memory_storage(), {.drop_oldest = true}), Errc::invalid_argument,
                   {"log_bytes_max"}));
  Options options = buffer();
  options.replicator = std::make_shared<LoneReplicator>();
  CHECK(fails_with(Log::open(make_memory_storage(), options), Errc::invalid_argument,
                   {"replicated"}));
}

TEST_CASE("drop oldest: a metric counts the records that were not consumed", "[log][drop_oldest]") {
  Log log = open_log(make_memory_storage(), buffer());
  add_samples(log, 20);
  const std::uint64_t consumed = GENERATE(0u, 20u);
  if (consumed != 0) REQUIRE(log.open_reader("uplink", {.start = Offset{consumed}}));
  while (log.start_offset() == Offset{0}) add_samples(log, 1);
  CHECK((log.metrics().records_dropped == 0) == (consumed != 0));
  add_samples(log, 200);
  CHECK(log.metrics().records_dropped == log.start_offset().value - consumed);
}

TEST_CASE("drop oldest: a named reader counts what it has lost", "[log][drop_oldest]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, buffer());
  Log outside = open_log(storage, {.access = Access::read_only, .drop_oldest = true});
  REQUIRE(log.open_reader("other"));
  Log& consumer = GENERATE(false, true) ? outside : log;
  {
    Reader reader = consumer.open_reader("uplink").value();
    add_samples(log, 5);
    REQUIRE((reader.wait(30s).value() && reader.advance()));
    add_samples(log, 295);
    REQUIRE(reader.commit());  // below the start
  }
  CHECK(log.metrics().bytes <= limit + 4096 + 2 * sample.size());
  const std::uint64_t start = log.start_offset().value;
  REQUIRE(start > 200);
  Reader reader = consumer.open_reader("uplink").value();
  CHECK(reader.wait(0ms).value());
  for (int pass = 0; pass < 2; ++pass) {
    CHECK(reader.next().value().value().offset == Offset{start});
    CHECK(reader.dropped() == start - 1);
    reader.seek({1});
  }
  Reader unnamed = log.reader({});
  CHECK(fails_with(unnamed.next(), Errc::offset_out_of_range));
  Reader strict = open_log(storage, read_only()).open_reader("other").value();
  CHECK(fails_with(strict.next(), Errc::offset_out_of_range));
}

TEST_CASE("drop oldest: counts from where a truncation left a closed reader",
          "[log][drop_oldest]") {
  Log log = open_log(make_memory_storage(), buffer());
  add_samples(log, 5);
  {
    Reader reader = log.open_reader("uplink").value();
    reader.seek({5});
    REQUIRE(reader.commit());
  }
  for (const std::uint64_t end : {2U, 7U, 12U}) {
    REQUIRE(log.truncate_suffix({end}));
    add_samples(log, 8);
  }
  add_samples(log, 295);
  Reader reader = log.open_reader("uplink").value();
  REQUIRE(reader.advance());
  CHECK(reader.dropped() == log.start_offset().value - 2);
}

TEST_CASE("drop oldest: a checkpoint keeps its records", "[log][drop_oldest]") {
  Log log = open_log(make_memory_storage(), buffer());
  REQUIRE(log.checkpoint({0}, bytes("state")));
  Result<Offset> appended = Offset{};
  for (int i = 0; i < 100 && appended; ++i) appended = append_text(log, sample);
  CHECK(fails_with(appended, Errc::full, {"the checkpoint"}));
  CHECK(log.start_offset() == Offset{0});
  REQUIRE(log.remove_checkpoint());
  CHECK(append_text(log, sample));
}

TEST_CASE("drop oldest: no thread's append is refused", "[log][drop_oldest]") {
  Options options = buffer();
  options.background = GENERATE(Background::thread, Background::manual);
  Log log = open_log(make_memory_storage(), options);
  Reader reader = log.open_reader("uplink").value();
  std::atomic<int> refused = 0;
  std::vector<std::thread> threads(4);
  for (std::thread& thread : threads)
    thread = std::thread([&] {
      for (int i = 0; i < 500; ++i) refused += append_text(log, std::string(7000, 'x')) ? 0 : 1;
    });
  std::uint64_t read = 0;
  while (reader.next_offset().value + static_cast<unsigned>(refused) < 2000 && reader.status())
    if (reader.wait(10ms).has_value() && reader.advance()) ++read;
  for (std::thread& thread : threads) thread.join();
  CHECK(refused == 0);
  CHECK(read + reader.dropped() == 2000);
}

}  // namespace drop_oldest_tests
}  // namespace varve::test
