// Encryption at rest with XAES-256-GCM, for Options::cipher and stream::BrokerOptions::cipher.
//
//   options.cipher = varve::encrypt::load_key_file("/etc/app/varve.keys").value();
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>

#include "varve/cipher.hpp"
#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::encrypt {

struct Key {
  std::uint32_t id = 0;                // stored with the data; never reuse it for another secret
  std::array<std::byte, 32> secret{};  // random bytes, not a password
};

// Returns a cipher that decrypts with all `keys`, and encrypts with the first whose id is `current`.
// With nullopt, new data stays in plain text. It copies the keys, may be shared by any logs and threads, and adds
// 48 bytes to a message. Errors: Errc::invalid_argument (not 1 to 256 keys, a key twice, a secret of
// zeros, no key `current`), or std::errc::protocol_error if OpenSSL fails.
VARVE_EXPORT Result<std::shared_ptr<const Cipher>> make_cipher(
    std::span<const Key> keys, std::optional<std::uint32_t> current);

// The same from a text file of up to 64 KiB. Each line has an id and a secret of 64 hexadecimal
// digits, and '#' begins a comment. The first key is the current one, unless a line "none" precedes it.
// Errors: Errc::invalid_argument, which names the line but never its text, or the system's.
VARVE_EXPORT Result<std::shared_ptr<const Cipher>> load_key_file(const std::filesystem::path& file);

}  // namespace varve::inline v0::encrypt
