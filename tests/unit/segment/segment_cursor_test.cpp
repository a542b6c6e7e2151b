#include "varve/detail/segment/segment_cursor.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/memory_storage.hpp"

namespace varve::detail {
namespace {

// A segment from offset 500 on, with ten frames of ten records and an open frame.
struct SegmentBench {
  std::shared_ptr<StorageBackend> storage = make_memory_storage();
  std::shared_ptr<SegmentWriter> writer =
      SegmentWriter::prepare(*storage, {.id = 1, .salt = 7, .capacity = 1u << 16}, 1024).value();
  std::vector<Position> frames;
  SegmentCursor cursor;

  SegmentBench() {
    writer->begin({.base_offset = 500}, {}, sync_lag_unknown);
    writer->open_frame(fields(), sync_lag_unknown);
    for (int i = 0; i < 10; ++i) {
      frames.push_back(writer->position());
      append(10);
      seal();
    }
  }

  FrameFields fields() const { return {writer->next_offset(), writer->next_sequence()}; }
  static std::string value_at(std::uint64_t offset) {
    return std::to_string(offset) + std::string(100, ' ');
  }
  void append(int count) const {
    for (int i = 0; i < count; ++i) {
      const std::string value = value_at(writer->next_offset());
      const Record record{.value = bytes(value)};
      const RecordSize size = measure(record);
      writer->reserve(1);
      writer->append({&record, 1}, {&size, 1}, size.total, 0);
    }
  }
  void seal() const {
    writer->seal_frame(sync_lag_unknown);
    writer->open_frame(fields(), sync_lag_unknown);
  }
  void damage(Position position) const {
    writer->shared_file()->mapping->data()[position.value] ^= std::byte{1};
  }

  Segment sealed() const {
    return {writer->meta(true), writer->shared_file(), Index(writer->index())};
  }
  void open(Segment segment, std::uint64_t from, std::uint64_t limit = 1000) {
    const Result<void> opened = cursor.open(std::move(segment), 1);
    REQUIRE(opened);
    cursor.set_limit(limit);
    cursor.move_to(from);
    cursor.seek();
  }

  // Checks that exactly these offsets come next, with their values.
  void expect(std::uint64_t begin, std::uint64_t end) {
    for (std::uint64_t offset = begin; offset < end; ++offset) {
      REQUIRE(cursor.advance().value());
      REQUIRE(cursor.frame().record.offset.value == offset);
      REQUIRE(text(*cursor.frame().record.value) == value_at(offset));
    }
  }
};

TEST_CASE("segment cursor: reads from any offset to the end", "[segment_cursor]") {
  SegmentBench bench;
  for (std::uint64_t from = 500; from < 600; from += 7) {
    bench.open(bench.sealed(), from);
    bench.expect(from, 600);
    CHECK_FALSE(bench.cursor.advance().value());
    CHECK_FALSE(bench.cursor.positioned());
  }
}

TEST_CASE("segment cursor: seeks only within its segment and version", "[segment_cursor]") {
  SegmentBench bench;
  bench.open(bench.sealed(), 599);
  CHECK(bench.cursor.can_seek(1));
  CHECK_FALSE(bench.cursor.can_seek(2));
  for (const std::uint64_t outside : {499u, 600u}) {
    bench.cursor.move_to(outside);
    CHECK_FALSE(bench.cursor.can_seek(1));
  }
  bench.cursor.move_to(500);
  bench.cursor.close();
  CHECK_FALSE(bench.cursor.can_seek(1));
  CHECK(bench.cursor.segment().file() == nullptr);
}

TEST_CASE("segment cursor: a batch ends with its frame or at the limit", "[segment_cursor]") {
  SegmentBench bench;
  bench.open(bench.sealed(), 513, 525);
  CHECK(bench.cursor.advance_batch({}).value().value().offsets == OffsetRange{{513}, {520}});
  CHECK(bench.cursor.advance_batch({}).value().value().offsets == OffsetRange{{520}, {525}});
  CHECK_FALSE(bench.cursor.advance_batch({}).value());
  bench.cursor.set_limit(600);
  bench.expect(525, 600);
}

TEST_CASE("segment cursor: follows a growing segment", "[segment_cursor]") {
  SegmentBench bench;
  bench.open(bench.writer->segment(), 595, 600);
  bench.expect(595, 600);
  for (std::uint64_t end = 600; end < 630; end += 3) {
    CHECK_FALSE(bench.cursor.advance().value());
    bench.append(3);
    if (end % 4 == 0) bench.seal();
    bench.cursor.set_limit(end + 3);
    bench.expect(end, end + 3);
  }
}

TEST_CASE("segment cursor: a wrong index loses nothing", "[segment_cursor]") {
  SegmentBench bench;
  const auto wrong = std::make_shared<GrowingIndex>(1024);
  wrong->add({520, bench.frames[7].value, no_time});
  bench.open({bench.writer->meta(true), bench.writer->shared_file(), Index(wrong)}, 525);
  bench.expect(525, 600);
}

TEST_CASE("segment cursor: damage is reported once, and passed", "[segment_cursor]") {
  SegmentBench bench;
  const bool in_header = GENERATE(false, true);
  bench.damage(bench.frames[3] + (in_header ? 20u : 200u));
  bench.open(bench.sealed(), 500);
  bench.expect(500, 530);
  const Error error = bench.cursor.advance().error();
  CHECK(error == Errc::corrupt);
  CHECK(facts_of(error).damaged == OffsetRange{{530}, {540}});
  bench.expect(540, 600);
}

TEST_CASE("segment cursor: records that are missing at the end are lost", "[segment_cursor]") {
  SegmentBench bench;
  SegmentMeta meta = bench.writer->meta(true);
  meta.end_offset = 610;
  bench.open({meta, bench.writer->shared_file()}, 590);
  bench.expect(590, 600);
  CHECK(facts_of(bench.cursor.advance().error()).damaged == OffsetRange{{600}, {610}});
  CHECK(bench.cursor.frame().next == 610);
}

TEST_CASE("segment cursor: an overwritten unstable frame is not damage", "[segment_cursor]") {
  SegmentBench bench;
  bench.open(bench.sealed(), 500);
  bench.cursor.set_limit(600, /*stable_end=*/520);
  bench.expect(500, 521);
  bench.damage(bench.frames[2] + 200u);
  bench.damage(bench.frames[3] + 200u);
  bench.expect(521, 530);  // from a copy
  CHECK(bench.cursor.advance().error() == Errc::offset_out_of_range);
  CHECK(bench.cursor.frame().next == 530);
}

}  // namespace
}  // namespace varve::detail
