// Cipher: the interface for encryption at rest. varve::encrypt implements it on OpenSSL.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "varve/detail/base/attach.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// Names an encryption key without revealing it.
struct CipherKeyName {
  std::uint32_t id = 0;     // chosen by the user
  std::uint32_t check = 0;  // a one-way function of the secret, to tell two secrets apart
  friend auto operator<=>(const CipherKeyName&, const CipherKeyName&) = default;
};

// What a log stores with one key: see Log::key_usage.
struct KeyUsage {
  CipherKeyName key{};
  std::uint64_t records = 0;  // includes removed records that are still in a segment
  OffsetRange offsets{};      // from the first of them to the last; empty if there are none
  bool checkpoint = false;    // whether the checkpoint uses the key
  bool values = false;        // whether the values do; see values.hpp
  friend bool operator==(const KeyUsage&, const KeyUsage&) = default;
};

// Authenticated encryption of record batches, checkpoints and values: see Options::cipher. A message
// must name its key and carry its nonce. The members may be called from any number of threads at
// once, and throw nothing but std::bad_alloc. Inputs and outputs do not overlap.
class Cipher {
 public:
  static constexpr std::size_t overhead_bytes_max = 64;

  Cipher() = default;
  Cipher(const Cipher&) = delete;
  Cipher& operator=(const Cipher&) = delete;
  virtual ~Cipher() = default;

  // How much longer every message is than its plain text: at most overhead_bytes_max, and the same
  // for as long as data of this cipher is stored.
  virtual std::size_t overhead_bytes() const noexcept = 0;

  // False: appends and checkpoints are stored in plain text. Encrypted records that compaction or
  // truncation rewrites are still encrypted again, and so are values until none is left. Constant.
  virtual bool encrypts_new_data() const noexcept { return true; }

  // Fills `message`, which has plain.size() + overhead_bytes() bytes. `associated` is authenticated,
  // but not stored. An error fails the operation that needed the message.
  virtual Result<void> encrypt(Bytes plain, Bytes associated,
                               std::span<std::byte> message) const = 0;

  // Fills `plain`, which has message.size() - overhead_bytes() bytes. Errors:
  // Errc::unsupported_format if the key is missing or wrong, and Errc::corrupt only if the key is
  // right but `message` or `associated` was changed. The log treats the latter as damage.
  virtual Result<void> decrypt(Bytes message, Bytes associated,
                               std::span<std::byte> plain) const = 0;

  // Implement both of these or neither. With them, logs and archives list the keys of their data,
  // and refuse another secret under a listed id even after that data was deleted.

  // The keys that decrypt() has.
  virtual std::vector<CipherKeyName> held_key_names() const { return {}; }

  // The key that encrypted `message`, held or not. `message` has at least overhead_bytes() bytes.
  virtual std::optional<CipherKeyName> key_name_of(Bytes /*message*/) const noexcept {
    return std::nullopt;
  }

 private:
  friend struct detail::LogAccess;
  detail::Attach attach_ = detail::attach_keys;
};

}  // namespace varve::inline v0
