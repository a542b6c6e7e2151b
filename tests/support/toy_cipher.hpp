// Ciphers as an application might write them, without any secrecy. A message is its key, one byte,
// and then the text XOR that key.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "varve/cipher.hpp"

namespace varve::test {

using ToyKeys = std::vector<std::uint8_t>;  // the first encrypts

// It has only the members of release 0.2.
class ToyCipher : public Cipher {
 public:
  explicit ToyCipher(ToyKeys all) : keys(std::move(all)) {}

  std::size_t overhead_bytes() const noexcept override { return 1; }
  Result<void> encrypt(Bytes plain, Bytes, std::span<std::byte> message) const override {
    message[0] = std::byte{keys.front()};
    for (std::size_t i = 0; i < plain.size(); ++i) message[i + 1] = plain[i] ^ message[0];
    return {};
  }
  Result<void> decrypt(Bytes message, Bytes, std::span<std::byte> plain) const override {
    const auto key = static_cast<std::uint8_t>(message[0]);
    if (std::ranges::count(keys, key) == 0)
      return Error(Errc::unsupported_format, "no toy key " + std::to_string(key));
    for (std::size_t i = 0; i < plain.size(); ++i) plain[i] = message[i + 1] ^ message[0];
    return {};
  }

  const ToyKeys keys;
};

// Key 12 has the id 1 and the check value 2.
class NamingToyCipher final : public ToyCipher {
 public:
  using ToyCipher::ToyCipher;

  std::vector<CipherKeyName> held_key_names() const override {
    std::vector<CipherKeyName> names(keys.size());
    std::ranges::transform(keys, names.begin(), name_of);
    return names;
  }
  std::optional<CipherKeyName> key_name_of(Bytes message) const noexcept override {
    return name_of(static_cast<std::uint8_t>(message[0]));
  }

 private:
  static CipherKeyName name_of(std::uint8_t key) noexcept { return {key / 10u, key % 10u}; }
};

// Null without keys.
inline std::shared_ptr<const Cipher> toy_cipher(const ToyKeys& keys, bool names_keys = true) {
  if (keys.empty()) return nullptr;
  return names_keys ? std::make_shared<NamingToyCipher>(keys) : std::make_shared<ToyCipher>(keys);
}

}  // namespace varve::test
