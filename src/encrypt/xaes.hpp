// Xaes: XAES-256-GCM (https://c2sp.org/XAES-256-GCM), from OpenSSL's CMAC and AES-GCM. Its nonces of
// 192 bits can be random for any number of messages, so forks and restores cannot repeat one.
#pragma once

#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <memory>
#include <span>

#include "varve/types.hpp"

namespace varve::inline v0::encrypt {

// OpenSSL's contexts for one key. One thread at a time. False means that OpenSSL has failed.
class Xaes {
 public:
  static constexpr std::size_t nonce_bytes = 24;
  static constexpr std::size_t tag_bytes = 16;
  static constexpr std::size_t mac_bytes = 16;

  bool set_key(Bytes secret);
  bool mac(Bytes data, std::span<std::byte, mac_bytes> out);

  // `out` receives the cipher text and then the tag.
  bool encrypt(Bytes nonce, Bytes plain, Bytes associated, std::span<std::byte> out);
  // Sets `authentic` if the tag at the end of `in` matches.
  bool decrypt(Bytes nonce, Bytes in, Bytes associated, std::span<std::byte> plain,
               bool& authentic);

 private:
  bool run(Bytes nonce, Bytes in, Bytes associated, std::byte* out, bool encrypts);

  std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)> cmac_{nullptr, EVP_MAC_CTX_free};
  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> gcm_{nullptr,
                                                                       EVP_CIPHER_CTX_free};
};

}  // namespace varve::inline v0::encrypt
