#include "varve/detail/store/growing_frame.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "support/buffer_source.hpp"
#include "support/catch.hpp"
#include "varve/detail/store/store.hpp"

namespace varve::detail {
namespace {

constexpr std::uint64_t salt = 0x5A17;
constexpr Position first_frame{segment_header_bytes};

// A writer at its first open frame, and somebody who follows.
struct Frames {
  std::vector<std::byte> bytes = std::vector<std::byte>(16u << 10);
  Store writer{bytes.data(), salt, first_frame};
  test::BufferSource source{bytes};

  Frames() { writer.open({}, sync_lag_unknown); }

  void add(const std::string& value) {
    const Record record{.value = varve::bytes(value)};
    writer.reserve(1);
    writer.add(encode_record(writer.tail(), record, measure(record), 0, 0), true);
  }
  GrowingFrame read() {
    const auto frame = FrameReader(source, salt).read(first_frame);
    REQUIRE(frame);
    REQUIRE(frame->state == FrameState::open);
    return GrowingFrame(*frame);
  }
};

TEST_CASE("growing frame: what is added comes once, when it is published", "[store]") {
  Frames frames;
  frames.add("1");
  frames.writer.publish();
  GrowingFrame growing = frames.read();
  CHECK(growing.grow(frames.source).value()->count == 0);

  frames.add("2");
  frames.add("3");
  CHECK(growing.grow(frames.source).value()->count == 0);
  frames.writer.publish();
  const auto growth = growing.grow(frames.source).value();
  REQUIRE(growth);
  CHECK(growth->count == 2);
  Bytes records = growth->records;
  RecordView record;
  for (const std::string value : {"2", "3"}) {
    REQUIRE(decode_record(records, 0, record));
    CHECK(text(*record.value) == value);
  }
  CHECK(records.empty());
  CHECK(growing.grow(frames.source).value()->count == 0);
}

TEST_CASE("growing frame: the durability word is as it is now", "[store]") {
  Frames frames;
  GrowingFrame growing = frames.read();
  frames.writer.certify(7);
  CHECK(growing.grow(frames.source).value()->durability == durability_word(7, salt, first_frame));
}

TEST_CASE("growing frame: one that was sealed is to be read anew", "[store]") {
  Frames frames;
  GrowingFrame growing = frames.read();
  frames.add("1");
  frames.writer.publish();
  frames.writer.seal(sync_lag_unknown);
  CHECK(!growing.grow(frames.source).value());
}

TEST_CASE("growing frame: a flipped bit in what is added is seen", "[store]") {
  Frames frames;
  GrowingFrame growing = frames.read();
  std::byte* const added = frames.writer.tail();
  frames.add("value");
  frames.writer.publish();
  added[3] ^= std::byte{1};
  CHECK(!growing.grow(frames.source).value());
  added[3] ^= std::byte{1};
  CHECK(growing.grow(frames.source).value()->count == 1);
}

}  // namespace
}  // namespace varve::detail
