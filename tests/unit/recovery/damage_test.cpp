#include "varve/detail/recovery/damage.hpp"

#include <cstdint>
#include <vector>

#include "support/catch.hpp"

namespace varve::test {
namespace {

using detail::ScannedSegment;
using detail::TailVerdict;

// An intact tail of three segments, each with 10 records in 5000 bytes. Nothing is proven durable.
struct ScannedTail {
  ScannedTail() {
    for (std::uint64_t i = 0; i < 3; ++i) {
      ScannedSegment& segment = segments.emplace_back();
      segment.meta.id = i + 1;
      segment.meta.base_offset = 10 * i;
      segment.scan.begin = detail::BeginBody{5000 * i, i, i == 0 ? 0U : 5000U};
      segment.scan.first_sequence = i;
      segment.scan.end = segment.scan.far_end = {{5000}, 10 * i + 10, i + 1};
      segment.scan.ended = segment.scan.far_ended = i < 2;
    }
  }

  TailVerdict classify() const {
    std::vector<const ScannedSegment*> tail;
    tail.reserve(segments.size());
    for (const ScannedSegment& segment : segments) tail.push_back(&segment);
    return detail::classify_tail(start, tail);
  }

  detail::TailStart start;
  std::vector<ScannedSegment> segments;
};

TEST_CASE("damage: an intact tail is chained to its end", "[damage]") {
  const TailVerdict verdict = ScannedTail().classify();
  CHECK(verdict.defects.empty());
  CHECK(verdict.chained == 3);
  CHECK(verdict.end.next_offset == 30);
  CHECK(verdict.end.next_position == 15000);
}

TEST_CASE("damage: bad bytes are corruption only below the proven durable end", "[damage]") {
  ScannedTail tail;
  ScannedSegment& middle = tail.segments[1];
  middle.scan.end = middle.scan.far_end = {{4608}, 15, 2};
  middle.scan.bytes_after = 392;
  bool corrupt = true;
  SECTION("nothing is proven") { corrupt = false; }
  SECTION("proven exactly up to them") {
    middle.scan.proof = 4608;
    corrupt = false;
  }
  SECTION("by a frame of the same segment") { middle.scan.proof = 4609; }
  SECTION("by a later frame that points back") { tail.segments[2].scan.proof = -391; }
  SECTION("by a later segment without a first frame") {
    tail.segments[2].scan.begin.reset();
    tail.segments[2].scan.proof = 4096;
  }
  SECTION("by the start offset") { tail.start.start_offset = 16; }
  SECTION("by the manifest") {
    middle.listed = true;
    middle.meta.base_position = 5000;
    middle.meta.end_position = 4640;
  }
  const TailVerdict verdict = tail.classify();
  CHECK(verdict.end.next_offset == 15);
  CHECK(verdict.chained == 2);
  REQUIRE_FALSE(verdict.defects.empty());
  CHECK(verdict.defects[0].segment == 1U);
  CHECK(verdict.defects[0].durable == corrupt);
  CHECK(verdict.corrupt() == corrupt);
}

TEST_CASE("damage: a missing segment follows the same rule", "[damage]") {
  ScannedTail tail;
  tail.segments.erase(tail.segments.begin() + 1);
  const bool proven = GENERATE(false, true);
  if (proven) tail.segments[1].scan.proof = 0;
  const TailVerdict verdict = tail.classify();
  REQUIRE(verdict.defects.size() == 1);
  CHECK(verdict.defects[0].damage.file == "00000000000000000010.log");
  CHECK(verdict.defects[0].damage.offsets == OffsetRange{{10}, {20}});
  CHECK(verdict.corrupt() == proven);
}

TEST_CASE("damage: durable data may be missing without a trace", "[damage]") {
  ScannedTail tail;
  SECTION("bytes") { tail.segments[2].scan.proof = 5032; }
  SECTION("offsets") { tail.start.start_offset = 31; }
  CHECK(tail.classify().corrupt());
}

TEST_CASE("damage: without a manifest, segments need not name their predecessors", "[damage]") {
  ScannedTail tail;
  tail.segments[1].scan.begin->predecessor_id = 77;
  CHECK(tail.classify().defects.size() == 1);
  tail.start.linked = false;
  CHECK(tail.classify().defects.empty());
}

}  // namespace
}  // namespace varve::test
