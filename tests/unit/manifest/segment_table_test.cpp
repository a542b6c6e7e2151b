#include "varve/detail/manifest/segment_table.hpp"

#include <cstdint>
#include <limits>
#include <vector>

#include "support/catch.hpp"
#include "support/workload.hpp"

namespace varve {
namespace {

using namespace detail;

// As a log has them: each begins where the one before ends.
std::vector<SegmentMeta> segments_in_a_row(std::size_t count) {
  std::vector<SegmentMeta> segments;
  SegmentMeta next;
  next.sealed = true;
  for (std::size_t i = 0; i < count; ++i) {
    next.id = 7 + i;
    next.end_offset = next.base_offset + 600'000 + i;
    next.end_sequence = next.base_sequence + 16'000;
    next.end_position = (64u << 20) - 4096 * static_cast<std::uint32_t>(i % 3);
    next.newest_ms = 1'700'000'000'000 + static_cast<std::int64_t>(i) * 1000;
    segments.push_back(next);
    next.base_offset = next.end_offset;
    next.base_sequence = next.end_sequence;
    next.base_position = next.next_position();
  }
  return segments;
}

TEST_CASE("segment table: it gives back what was put in", "[segment_table]") {
  const std::uint64_t seed = 20'261'218;
  CAPTURE(seed);
  test::Random random(seed);
  const auto number = [&] {
    switch (random.below(4)) {
      case 0:
        return random.bits();
      case 1:
        return std::numeric_limits<std::uint64_t>::max();
      case 2:
        return std::uint64_t{0};
      default:
        return random.below(1'000'000);
    }
  };
  std::vector<SegmentMeta> segments = segments_in_a_row(50);
  for (SegmentMeta& segment : segments) {  // some are like no log's
    if (random.below(2) == 0) continue;
    segment.id = number();
    segment.base_offset = number();
    segment.end_offset = number();
    segment.base_sequence = number();
    segment.end_sequence = number();
    segment.base_position = number();
    segment.newest_ms = static_cast<std::int64_t>(number());
    segment.end_position = static_cast<std::uint32_t>(number());
    segment.sealed = random.below(2) == 0;
    if (random.below(2) == 0) segment.replaced = Replaced{number(), number(), number()};
  }
  segments[8].newest_ms = no_time;
  SegmentTable table;
  for (std::size_t i = 0; i < segments.size(); ++i) {
    table.push_back(segments[i]);
    REQUIRE(table.size() == i + 1);
    REQUIRE(table.back() == segments[i]);
    REQUIRE(table.front() == segments[0]);
  }
  CHECK(table.all() == segments);
  CHECK(SegmentTable(segments).all() == segments);
  for (std::size_t i = 0; i < segments.size(); ++i) CHECK(table[i] == segments[i]);
}

TEST_CASE("segment table: an empty one has nothing", "[segment_table]") {
  const SegmentTable table;
  CHECK(table.empty());
  CHECK(table.all().empty());
  CHECK(table.count_before([](const SegmentMeta&) { return true; }) == 0);
}

TEST_CASE("segment table: it finds where something begins to hold", "[segment_table]") {
  for (std::size_t size = 1; size < 20; ++size) {
    const std::vector<SegmentMeta> segments = segments_in_a_row(size);
    const SegmentTable table(segments);
    for (std::size_t i = 0; i <= size; ++i) {
      const std::uint64_t limit = i < size ? segments[i].base_offset : segments.back().end_offset;
      CAPTURE(size, i);
      CHECK(table.count_before(
                [&](const SegmentMeta& segment) { return segment.base_offset < limit; }) == i);
    }
  }
}

}  // namespace
}  // namespace varve
