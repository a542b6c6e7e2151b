#include <string>
#include <thread>
#include <vector>

#include "support/log_tools.hpp"
#include "support/run_codec.hpp"

namespace varve::test {
namespace conditional_append_tests {

TEST_CASE("conditional append: needs the expected end", "[log][conditional]") {
  Options options = small_log();
  options.segment_bytes = 1u << 20;
  if (GENERATE(false, true)) options.compression.codec = run_codec();
  const std::string value(GENERATE(1u, 200'000u), 'x');
  const Ack ack = GENERATE(Ack::os, Ack::disk);
  Log log = open_log(make_memory_storage(), options);
  const auto append_at = [&](Offset end) {
    return append_text(log, value, {.ack = ack, .expected_end = end});
  };
  CHECK(append_at({0}).value() == Offset{0});
  CHECK(fails_with(append_at({0}), Errc::conflict, {"expected_end is 0", "ends at 1"}));
  CHECK(fails_with(append_at({2}), Errc::conflict));
  CHECK(append_at({1}).value() == Offset{1});
  CHECK(log.end_offset() == Offset{2});
}

TEST_CASE("conditional append: the epoch detects a reused offset", "[log][conditional]") {
  Log log = open_log(make_memory_storage());
  REQUIRE(append_text(log, "old"));
  AppendOptions seen{.ack = Ack::os, .expected_end = Offset{1}, .expected_epoch = log.epoch()};
  REQUIRE(log.truncate_suffix({0}));
  REQUIRE(append_text(log, "new"));
  CHECK(fails_with(append_text(log, "x", seen), Errc::conflict, {"expected_epoch"}));
  seen.expected_epoch = log.epoch();
  CHECK(append_text(log, "x", seen));
}

TEST_CASE("conditional append: one of several threads gets each offset", "[log][conditional]") {
  Log log = open_log(make_memory_storage());
  const auto compete = [&] {
    for (Offset end; end < Offset{2000}; end = log.end_offset()) {
      const auto won =
          append_text(log, std::to_string(end.value), {.ack = Ack::os, .expected_end = end});
      if (!won && won.error() != Errc::conflict) return;
    }
  };
  std::thread rival(compete);
  compete();
  rival.join();
  std::vector<std::string> expected;
  while (expected.size() < 2000) expected.push_back(std::to_string(expected.size()));
  CHECK(read_values(log, {0}) == expected);
}

}  // namespace conditional_append_tests
}  // namespace varve::test
