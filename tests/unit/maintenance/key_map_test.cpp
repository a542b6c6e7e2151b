#include "varve/detail/compaction/key_map.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/workload.hpp"
#include "varve/detail/compaction/hashed_records.hpp"

namespace varve::detail {
namespace {

TEST_CASE("key map: the greatest offset of every key is found again", "[keymap]") {
  const std::uint64_t seed = test::fresh_seed();
  CAPTURE(seed);
  test::Random random(seed);
  auto map = KeyMap::make(1u << 20, 3000, random.bits());
  REQUIRE(map);
  std::map<std::string, std::uint64_t> known;
  for (std::uint64_t offset = 0; offset < 3000; ++offset) {
    const std::string key = random.text(random.below(3));
    REQUIRE(map->put(bytes(key), offset));
    known[key] = offset;
  }
  CHECK(map->size() == known.size());
  for (const auto& [key, offset] : known) REQUIRE(map->find(bytes(key)) == offset);
  CHECK(!map->find(bytes("longer than any")));
}

TEST_CASE("key map: what it remembers of an offset is what the key's slot says", "[keymap]") {
  const std::uint64_t seed = test::fresh_seed();
  CAPTURE(seed);
  test::Random random(seed);
  constexpr std::uint64_t first_new = 500;
  const std::uint64_t end = 1000 + random.below(4);
  const std::uint64_t more_bytes = GENERATE(0u, 1u, 50u, 200u, 10'000u);
  KeyMap map = KeyMap::make(1u << 20, end, random.bits()).value();
  const std::size_t slot_bytes = map.bytes();
  map.remember(end, more_bytes);
  CHECK(map.bytes() <= slot_bytes + more_bytes);

  std::vector<std::string> keys;
  for (std::uint64_t offset = 0; offset < end; ++offset) {
    keys.push_back(std::to_string(random.below(400)));
    if (offset >= first_new) REQUIRE(map.put(bytes(keys.back()), offset));
  }
  CHECK(map.knows(end - 1) == (more_bytes > 0));
  CHECK(!map.knows(first_new - 1));
  for (std::uint64_t i = 0; i < 2 * end; ++i) {
    const std::uint64_t offset = i % end;
    CAPTURE(i);
    const Bytes key = bytes(keys[offset]);
    REQUIRE(map.is_superseded(map.knows(offset) ? KeyMap::Hash() : map.hash(key), offset) ==
            (map.find(key).value_or(0) > offset));
  }
  CHECK(map.knows(first_new - 1) == (more_bytes >= 200));
}

TEST_CASE("key map: a full one takes no new keys, but goes on with those it has", "[keymap]") {
  auto map = KeyMap::make(0, 1'000'000, 7);
  REQUIRE(map);
  CHECK(map->bytes() <= 16 * KeyMap::slot_bytes);
  std::uint64_t taken = 0;
  while (map->put(bytes("key " + std::to_string(taken)), taken)) ++taken;
  CHECK(taken == 12);
  CHECK(map->size() == taken);
  CHECK(map->put(bytes("key 3"), 100));
  CHECK(map->find(bytes("key 3")) == 100);
  CHECK(!map->find(bytes("key 12")));
}

TEST_CASE("key map: memory is what is needed, and no more than is allowed", "[keymap]") {
  const auto few = KeyMap::make(64u << 20, 100, 1);
  REQUIRE(few);
  CHECK(few->bytes() < 200 * KeyMap::slot_bytes);
  const auto many = KeyMap::make(1u << 20, 1u << 30, 1);
  REQUIRE(many);
  CHECK(many->bytes() <= 1u << 20);
  for (const std::uint64_t keys : {1u, 2u, 13u, 100u, 1000u}) {
    CAPTURE(keys);
    auto fitting = KeyMap::make(64u << 20, keys, 1);
    REQUIRE(fitting);
    for (std::uint64_t key = 0; key < keys; ++key)
      REQUIRE(fitting->put(bytes(std::to_string(key)), key));
  }
}

TEST_CASE("key map: keys that are hashed ahead stay with their records", "[keymap]") {
  const std::uint32_t intact = GENERATE(0u, 1u, 15u, 16u, 17u, 40u);
  std::vector<std::byte> body(1000);
  std::byte* out = body.data();
  for (std::uint32_t i = 0; i < intact; ++i) {
    const std::string key = std::to_string(i);
    const Record record{.key = bytes(key)};
    out = encode_record(out, record, measure(record), 0, 0);
  }
  *out++ = std::byte{0xFF};  // a malformed one
  const Frame frame{.state = FrameState::open,
                    .header = {.base_offset = 100},
                    .body = Bytes(body.data(), out),
                    .count = intact + 1};
  const FrameRecords records = FrameRecords::parse(frame).value();
  KeyMap map = KeyMap::make(1u << 20, 40, 1).value();
  HashedRecords hashed;
  hashed.start(records, &map);
  for (std::uint32_t i = 0; i < intact; ++i) {
    const HashedRecord* const record = hashed.next();
    REQUIRE(record != nullptr);
    REQUIRE(map.put(record->key, record->view.offset.value));
    CHECK(map.find(bytes(std::to_string(i))) == 100 + i);
  }
  CHECK(hashed.next() == nullptr);
}

}  // namespace
}  // namespace varve::detail
