// The body of an encrypted frame. It wraps a compressed body, whose prefix stays readable, so that
// recovery, indexes and replication need no key:
//
//   0 the prefix, with the codec id 127   24 u8 version   25 u8 the real codec   26 the message
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "varve/cipher.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/store/native_body.hpp"

namespace varve::inline v0::detail {

inline constexpr CodecId encrypted_codec{127};
inline constexpr std::byte encrypted_body_version{1};
inline constexpr std::size_t encrypted_head_bytes = compressed_prefix_bytes + 2;

// The cipher for new data; null if that is stored in plain text.
inline const Cipher* encrypting(const std::shared_ptr<const Cipher>& cipher) noexcept {
  return cipher && cipher->encrypts_new_data() ? cipher.get() : nullptr;
}

inline Error missing_cipher(const std::string& what) {
  return make_error(
      Errc::unsupported_format,
      what + " encrypted, and no key was given; pass the key file, or set Options::cipher",
      {.cause = Cause::key});
}

inline std::size_t encrypted_body_bytes(const Cipher& cipher, std::size_t data_bytes) noexcept {
  return encrypted_head_bytes + data_bytes + cipher.overhead_bytes();
}

// Writes the encrypted form of the body with that `prefix` and `data` to the front of `out`, which
// has room for encrypted_body_bytes(), and returns it.
inline Result<Bytes> encrypt_body(const Cipher& cipher, Bytes prefix, Bytes data,
                                  std::span<std::byte> out) {
  out = out.first(encrypted_body_bytes(cipher, data.size()));
  std::ranges::copy(prefix, out.begin());
  out[0] = static_cast<std::byte>(encrypted_codec);
  out[compressed_prefix_bytes] = encrypted_body_version;
  out[compressed_prefix_bytes + 1] = prefix[0];
  VARVE_TRY(
      cipher.encrypt(data, out.first(encrypted_head_bytes), out.subspan(encrypted_head_bytes)));
  return Bytes(out);
}

// The same for a whole body, into a buffer that only ever grows.
inline Result<Bytes> encrypt_body(const Cipher& cipher, Bytes body, std::vector<std::byte>& out) {
  const Bytes data = body.subspan(compressed_prefix_bytes);
  out.resize(std::max(out.size(), encrypted_body_bytes(cipher, data.size())));
  return encrypt_body(cipher, body.first(compressed_prefix_bytes), data, out);
}

// Stored data may have that id for an application's own codec.
inline bool is_encrypted(Bytes compressed_body, Codecs codecs) noexcept {
  return !compressed_body.empty() &&
         compressed_body[0] == static_cast<std::byte>(encrypted_codec) &&
         find_codec(codecs, encrypted_codec) == nullptr;
}

inline bool is_encrypted(const Frame& frame, Codecs codecs) noexcept {
  return frame.header.is_compressed() && is_encrypted(frame.body, codecs);
}

// The key of an encrypted body, if the cipher names its keys.
inline std::optional<CipherKeyName> key_name_of_body(const Cipher& cipher, Bytes body) noexcept {
  if (body.size() < encrypted_body_bytes(cipher, 0)) return std::nullopt;
  return cipher.key_name_of(body.subspan(encrypted_head_bytes));
}

// Returns a verified frame with the compressed body that it wraps, in `scratch`, or as it is if it
// is not encrypted. Errors: Errc::unsupported_format (the key is missing or wrong), Errc::corrupt.
inline Result<Frame> decrypt_frame(Frame frame, const std::string& file, Codecs codecs,
                                   const Cipher* cipher, std::vector<std::byte>& scratch) {
  if (!is_encrypted(frame, codecs)) return frame;
  const auto subject = [&] {
    return file + " at " + std::to_string(frame.position.value) + ": offsets [" +
           std::to_string(frame.header.base_offset) + ", " + std::to_string(frame.end_offset()) +
           ")";
  };
  if (cipher == nullptr) return missing_cipher(subject() + " are");
  const Bytes body = frame.body;
  const std::size_t overhead = encrypted_body_bytes(*cipher, 0);
  if (body.size() < overhead || body[compressed_prefix_bytes] != encrypted_body_version)
    return make_error(
        Errc::unsupported_format,
        subject() + " cannot be decrypted: another cipher or a newer release of varve wrote them",
        {.cause = Cause::key});
  const std::size_t size = compressed_prefix_bytes + body.size() - overhead;
  scratch.resize(std::max(scratch.size(), size));
  const std::span<std::byte> plain = std::span(scratch).first(size);
  std::ranges::copy(body.first(compressed_prefix_bytes), plain.begin());
  plain[0] = body[compressed_prefix_bytes + 1];
  const auto decrypted =
      cipher->decrypt(body.subspan(encrypted_head_bytes), body.first(encrypted_head_bytes),
                      plain.subspan(compressed_prefix_bytes));
  if (!decrypted)
    return with_cause(prefixed(subject() + " cannot be decrypted: ", decrypted.error()),
                      Cause::key);
  frame.body = plain;
  return frame;
}

}  // namespace varve::inline v0::detail
