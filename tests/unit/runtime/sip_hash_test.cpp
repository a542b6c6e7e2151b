#include "runtime/sip_hash.hpp"

#include "log/key_table.hpp"
#include "support/catch.hpp"

namespace varve::detail {

// From `openssl mac -macopt c-rounds:1 -macopt d-rounds:3 SIPHASH`, with the key 000102..0f.
TEST_CASE("sip hash: agrees with OpenSSL", "[runtime][key_index]") {
  using Words = SipHash::Words;
  const Words secret{0x0706050403020100, 0x0F0E0D0C0B0A0908};
  CHECK(SipHash::of({}, secret) == Words{0xBEA58827B2BC7EE7, 0x013030DD6ADB62FD});
  CHECK(SipHash::of(bytes("abcdefgh"), secret) == Words{0x46BDFC475A26A073, 0x2D95335A0F9FABC8});
  CHECK(SipHash::of(bytes("a key of more than two words"), secret) ==
        Words{0x80E6FFB922B2A9A4, 0x8466A48F5F05E7C1});
}

TEST_CASE("key table: tells apart hashes that share the last slot", "[key_index]") {
  KeyTable table;
  const auto hash_of = [](std::uint32_t key) { return KeyHash{~std::uint64_t{0}, 2 * key + 1}; };
  for (std::uint32_t key = 0; key < 100; ++key) {
    table.reserve(1);
    table.put({hash_of(key), std::uint64_t{2} * key});
  }
  table.keep_if([](const KeyEntry& entry) { return entry.offset() % 3 != 0; });
  CHECK(table.size() == 66);
  for (std::uint32_t key = 0; key < 100; ++key)
    CHECK(table.find(hash_of(key)).value_or(KeyEntry()).offset() == (key % 3 != 0 ? key : 0));
}

}  // namespace varve::detail
