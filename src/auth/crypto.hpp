// The OpenSSL primitives that SCRAM needs. Strings hold raw bytes. If OpenSSL fails, a function
// returns an empty string, which equal_secrets() never accepts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "varve/auth/credential.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::auth {

inline constexpr std::size_t password_bytes_max = 1024;
inline constexpr std::size_t salt_bytes_max = 1024;

// The mechanism selects the hash function.
std::size_t digest_size(Mechanism mechanism) noexcept;
VARVE_EXPORT std::string digest(Mechanism mechanism, std::string_view data);
VARVE_EXPORT std::string hmac(Mechanism mechanism, std::string_view key, std::string_view data);
VARVE_EXPORT std::string salt_password(Mechanism mechanism, std::string_view password,
                                       std::string_view salt, std::uint32_t iterations);

VARVE_EXPORT std::string random_bytes(std::size_t size);  // at most 256

// Takes the same time wherever the strings differ.
VARVE_EXPORT bool equal_secrets(std::string_view a, std::string_view b) noexcept;
// Overwrites the string in a way that the compiler does not remove.
void wipe(std::string& secret) noexcept;

// Hashes the password as the credential prescribes and compares the result.
bool verify_password(const Credential& credential, std::string_view password);

Result<void> validate_password(std::string_view password);

// Returns Errc::invalid_argument unless every field is in range.
Result<void> validate(const Credential& credential);

}  // namespace varve::inline v0::auth
