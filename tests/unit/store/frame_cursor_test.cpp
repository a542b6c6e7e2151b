#include "varve/detail/store/frame_cursor.hpp"

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "support/buffer_source.hpp"
#include "support/catch.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::detail {
namespace {

using Offsets = std::vector<std::uint64_t>;

// A Store in memory with an open frame at offset 100, and a cursor for it.
struct FrameBench {
  static constexpr std::uint64_t salt = 7;
  std::vector<std::byte> memory = std::vector<std::byte>(64u << 10);
  Store store{memory.data(), salt, {0}};
  test::BufferSource source{memory};
  std::atomic<std::uint64_t> truncations{0};
  FrameCursor cursor;

  FrameBench() {
    store.open({.base_offset = 100}, sync_lag_unknown);
    cursor.truncations = &truncations;
    cursor.next = 100;
  }

  // Each value is the record's index in the frame, and padding.
  void add(std::uint32_t count, std::size_t padding = 0) {
    store.reserve(count);
    for (std::uint32_t i = 0; i < count; ++i) {
      const std::string value = std::to_string(store.open_count()) + std::string(padding, ' ');
      const Record record{.value = bytes(value)};
      store.add(encode_record(store.tail(), record, measure(record), 0, 0), true);
    }
    store.publish();
  }
  Frame read(Position position = {0}) { return FrameReader(source, salt).read(position).value(); }
  Frame sealed(std::uint32_t count, std::size_t padding = 0) {
    add(count, padding);
    store.seal(sync_lag_unknown);
    return read();
  }

  // A frame with flags, whose body is `prefix` and the body of an ordinary frame.
  Frame wrapped(std::vector<std::byte> prefix, const Frame& inner, std::uint8_t flags,
                std::uint32_t span = sync_lag_unknown) {
    prefix.insert(prefix.end(), inner.body.begin(), inner.body.end());
    const Position position = store.position();
    store.write(FrameFields::like(inner.header, flags), prefix, inner.count, span);
    return read(position);
  }

  Offsets decode_all() {
    Offsets offsets;
    while (!cursor.exhausted()) {
      REQUIRE(cursor.decode());
      offsets.push_back(cursor.record.offset.value);
      cursor.next = offsets.back() + 1;
    }
    return offsets;
  }
};

TEST_CASE("frame cursor: a whole frame is read from the next offset on", "[frame_cursor]") {
  FrameBench bench;
  bench.cursor.next = 102;
  REQUIRE(bench.cursor.enter(bench.sealed(5), "a.log").value());
  CHECK_FALSE(bench.cursor.at_end());
  CHECK(bench.decode_all() == Offsets{102, 103, 104});
  CHECK(text(*bench.cursor.record.value) == "4");
  CHECK(bench.cursor.at_end());
}

TEST_CASE("frame cursor: a run stops at its end, and decoding continues there", "[frame_cursor]") {
  FrameBench bench;
  FrameCursor& cursor = bench.cursor;
  REQUIRE(cursor.enter(bench.sealed(5), "a.log").value());
  REQUIRE(cursor.decode());
  cursor.next = 101;
  cursor.begin_run(103);
  CHECK(cursor.take());
  CHECK(cursor.take());
  CHECK_FALSE(cursor.take());
  cursor.end_run();
  CHECK(bench.decode_all() == Offsets{103, 104});
}

TEST_CASE("frame cursor: a sparse frame has its own offsets, and no runs", "[frame_cursor]") {
  FrameBench bench;
  std::vector<std::byte> prefix(compacted_prefix_bytes + 3 * compacted_delta_bytes);
  store_le(prefix.data(), std::uint64_t{1});
  std::byte* const deltas = prefix.data() + compacted_prefix_bytes;
  store_le(deltas + 4, std::uint32_t{4});
  store_le(deltas + 8, std::uint32_t{7});
  const Frame frame = bench.wrapped(prefix, bench.sealed(3, 8), flag_compacted, /*span=*/10);
  bench.cursor.next = 101;
  REQUIRE(bench.cursor.enter(frame, "a.log").value());
  bench.cursor.begin_run(110);
  CHECK_FALSE(bench.cursor.take());
  CHECK(bench.decode_all() == Offsets{104, 107});
  CHECK_FALSE(bench.cursor.enter(frame, "a.log").value());
}

TEST_CASE("frame cursor: a slice needs the frame's block checksums", "[frame_cursor]") {
  FrameBench bench;
  const Frame frame = bench.sealed(200, 100);
  BlockSums known(bench.memory.size());
  bench.cursor.next = 150;
  CHECK_FALSE(bench.cursor.enter_slice(frame, known, 2));
  std::vector<std::uint64_t> sums;
  BlockSums::compute(frame, sums);
  known.store(frame, sums);
  REQUIRE(bench.cursor.enter_slice(frame, known, 2));
  CHECK(bench.decode_all() == Offsets{150, 151});
  CHECK(text(*bench.cursor.record.value).starts_with("51 "));
  CHECK(bench.cursor.is_sliced());
  CHECK_FALSE(bench.cursor.at_end());
}

TEST_CASE("frame cursor: a growing frame continues until it is sealed", "[frame_cursor]") {
  FrameBench bench;
  bench.add(1);
  bench.cursor.enter_growing(bench.read());
  CHECK(bench.decode_all() == Offsets{100});
  bench.add(2);
  REQUIRE(bench.cursor.grow(bench.source).value());
  CHECK(bench.decode_all() == Offsets{101, 102});
  bench.sealed(1);
  CHECK_FALSE(bench.cursor.grow(bench.source).value());
}

TEST_CASE("frame cursor: a copied body survives an overwrite", "[frame_cursor]") {
  FrameBench bench;
  Frame frame = bench.sealed(2);
  Frame late = frame;
  REQUIRE(bench.cursor.copy_body(frame));
  std::fill(bench.memory.begin(), bench.memory.end(), std::byte{0xFF});
  REQUIRE(bench.cursor.enter(frame, "a.log").value());
  CHECK(bench.decode_all() == Offsets{100, 101});
  CHECK_FALSE(bench.cursor.copy_body(late));
}

TEST_CASE("frame cursor: a missing codec is not a loss", "[frame_cursor]") {
  FrameBench bench;
  const Frame inner = bench.sealed(3);
  const auto codec = static_cast<CodecId>(200);
  std::vector<std::byte> prefix(compressed_prefix_bytes);
  store_compressed_prefix(prefix.data(), {codec, static_cast<std::uint32_t>(inner.body.size())});
  const Frame frame = bench.wrapped(prefix, inner, flag_compressed);
  const Error error = bench.cursor.enter(frame, "a.log").error();
  CHECK(error == Errc::unsupported_format);
  CHECK_FALSE(facts_of(error).damaged);

  CHECK_FALSE(bench.cursor.enter(frame, "a.log", codec).value());
  REQUIRE(bench.cursor.encoded(codec) != nullptr);
  CHECK(bench.cursor.encoded(codec)->offsets.end == Offset{103});
  CHECK(bench.cursor.encoded(std::nullopt) == nullptr);
}

TEST_CASE("frame cursor: a malformed record loses the rest of the frame", "[frame_cursor]") {
  FrameBench bench;
  REQUIRE(bench.cursor.enter(bench.sealed(3), "a.log").value());
  REQUIRE(bench.cursor.decode());
  bench.memory[static_cast<std::size_t>(bench.cursor.rest.data() - bench.memory.data())] =
      std::byte{0xFF};
  REQUIRE_FALSE(bench.cursor.decode());
  const Error error = bench.cursor.malformed("a.log");
  CHECK(error.context() == "a.log at 0: a record in the frame is malformed");
  CHECK(facts_of(error).damaged == OffsetRange{{101}, {103}});
  CHECK_FALSE(bench.cursor.entered());
}

}  // namespace
}  // namespace varve::detail
