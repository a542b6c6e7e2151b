// Keys for tests. Secret N consists of bytes with the value N.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "varve/encrypt/keys.hpp"

namespace varve::test {

inline encrypt::Key test_key(std::uint32_t id, std::uint8_t secret) {
  encrypt::Key key{id};
  key.secret.fill(std::byte{secret});
  return key;
}

inline std::shared_ptr<const Cipher> test_cipher(const std::vector<std::uint8_t>& ids,
                                                 std::optional<std::uint32_t> current) {
  std::vector<encrypt::Key> keys;
  keys.reserve(ids.size());
  for (const std::uint8_t id : ids) keys.push_back(test_key(id, id));
  return encrypt::make_cipher(keys, current).value();
}

}  // namespace varve::test
