// Credential: what the server stores in place of a password (SCRAM, RFC 5802).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::auth {

// SASL mechanisms. The SCRAM ones have the values of Kafka's ScramMechanism. PLAIN has no
// credential of its own: it checks the password against a SCRAM credential. OAUTHBEARER presents a token.
enum class Mechanism : std::int8_t {
  plain = 0,
  scram_sha_256 = 1,
  scram_sha_512 = 2,
  oauth_bearer = 3
};

// "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512" or "OAUTHBEARER". Parsing ignores case.
VARVE_EXPORT std::string_view to_text(Mechanism mechanism) noexcept;
VARVE_EXPORT std::optional<Mechanism> parse_mechanism(std::string_view name) noexcept;

// The range of PBKDF2 iterations, as in Kafka.
inline constexpr std::uint32_t iterations_min = 4096;
inline constexpr std::uint32_t iterations_max = 16384;

// The strings hold raw bytes.
struct Credential {
  Mechanism mechanism = Mechanism::scram_sha_256;
  std::uint32_t iterations = iterations_min;
  std::string salt{};
  std::string stored_key{};
  std::string server_key{};
  // The public key that verifies the user's console sessions. If it is empty, the first login to
  // the console stores it. Comparisons ignore it.
  std::string session_key{};

  friend bool operator==(const Credential& a, const Credential& b) noexcept {
    return a.mechanism == b.mechanism && a.iterations == b.iterations && a.salt == b.salt &&
           a.stored_key == b.stored_key && a.server_key == b.server_key;
  }
};

// Hashes a password of 1 to 1,024 bytes with a random salt. Takes milliseconds. As in Kafka, the
// bytes are used without SASLprep. Returns Errc::invalid_argument for a value out of range.
VARVE_EXPORT Result<Credential> make_credential(Mechanism mechanism, std::string_view password,
                                                std::uint32_t iterations = iterations_min);

// The same from a password that the client has hashed, as in AlterUserScramCredentials.
VARVE_EXPORT Result<Credential> credential_from_salted_password(Mechanism mechanism,
                                                                std::string_view salted_password,
                                                                std::string_view salt,
                                                                std::uint32_t iterations);

}  // namespace varve::inline v0::auth
