// A key sample is a fixed text, encrypted like new data. By decrypting a peer's sample, a process
// learns whether it could read what that peer writes. This works with every Cipher.
#pragma once

#include <array>
#include <span>
#include <string>
#include <string_view>

#include "varve/cipher.hpp"

namespace varve::inline v0::detail {

inline constexpr std::string_view key_sample_text = "varve key sample";

// Empty if new data is not encrypted, or if the cipher fails and so cannot write any.
inline std::string make_key_sample(const Cipher* cipher) {
  if (cipher == nullptr || !cipher->encrypts_new_data()) return {};
  std::string sample(key_sample_text.size() + cipher->overhead_bytes(), '\0');
  const Bytes fixed = bytes(key_sample_text);
  if (!cipher->encrypt(fixed, fixed, std::as_writable_bytes(std::span(sample)))) sample.clear();
  return sample;
}

// Returns why `cipher` lacks the key of the sample; empty if it has it. Other errors, such as an
// outage of a key service, say nothing about the keys.
inline std::string key_sample_objection(const Cipher* cipher, std::string_view sample) {
  if (sample.empty()) return {};
  if (cipher == nullptr) return "no key was given";
  std::array<std::byte, key_sample_text.size()> plain{};
  if (sample.size() != plain.size() + cipher->overhead_bytes()) return "the ciphers differ";
  const auto read = cipher->decrypt(bytes(sample), bytes(key_sample_text), plain);
  if (read || (read.error() != Errc::unsupported_format && read.error() != Errc::corrupt))
    return {};
  return read.error().context().empty() ? "the keys differ" : read.error().context();
}

}  // namespace varve::inline v0::detail
