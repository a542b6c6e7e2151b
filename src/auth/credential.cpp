#include "varve/auth/credential.hpp"

#include <algorithm>
#include <system_error>

#include "auth/crypto.hpp"
#include "auth/session_signer.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::auth {
namespace {

Result<void> check_parameters(Mechanism mechanism, std::uint32_t iterations) {
  if (mechanism != Mechanism::scram_sha_256 && mechanism != Mechanism::scram_sha_512)
    return Error(Errc::invalid_argument, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
  if (iterations < iterations_min || iterations > iterations_max)
    return Error(Errc::invalid_argument, "iterations must be from " +
                                             std::to_string(iterations_min) + " to " +
                                             std::to_string(iterations_max));
  return {};
}

std::string stored_key_of(Mechanism mechanism, std::string_view salted_password) {
  const std::string client_key = hmac(mechanism, salted_password, "Client Key");
  return client_key.empty() ? client_key : digest(mechanism, client_key);
}

}  // namespace

std::string_view to_text(Mechanism mechanism) noexcept {
  if (mechanism == Mechanism::plain) return "PLAIN";
  if (mechanism == Mechanism::oauth_bearer) return "OAUTHBEARER";
  return mechanism == Mechanism::scram_sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

std::optional<Mechanism> parse_mechanism(std::string_view name) noexcept {
  const auto same = [](char given, char upper) {
    return given == upper || (given >= 'a' && given <= 'z' && given - 'a' + 'A' == upper);
  };
  for (const Mechanism one : {Mechanism::plain, Mechanism::scram_sha_256, Mechanism::scram_sha_512,
                              Mechanism::oauth_bearer})
    if (std::ranges::equal(name, to_text(one), same)) return one;
  return std::nullopt;
}

Result<void> validate(const Credential& credential) {
  VARVE_TRY(check_parameters(credential.mechanism, credential.iterations));
  if (credential.salt.empty() || credential.salt.size() > salt_bytes_max)
    return Error(Errc::invalid_argument, "the salt must have 1 to 1,024 bytes");
  const std::size_t size = digest_size(credential.mechanism);
  if (credential.stored_key.size() != size || credential.server_key.size() != size)
    return Error(Errc::invalid_argument, "the keys must have " + std::to_string(size) + " bytes");
  return {};
}

Result<void> validate_password(std::string_view password) {
  if (password.empty() || password.size() > password_bytes_max)
    return Error(Errc::invalid_argument, "the password must have 1 to 1,024 bytes");
  if (password.find_first_of(" \t\n\v\f\r") != 0) return {};
  return Error(Errc::invalid_argument,
               "the password must not begin with white space, which librdkafka's clients drop");
}

Result<Credential> make_credential(Mechanism mechanism, std::string_view password,
                                   std::uint32_t iterations) {
  VARVE_TRY(check_parameters(mechanism, iterations));
  VARVE_TRY(validate_password(password));
  const std::string salt = random_bytes(32);
  std::string salted = salt_password(mechanism, password, salt, iterations);
  if (salt.empty() || salted.empty())
    return Error(std::make_error_code(std::errc::not_supported), "OpenSSL cannot hash a password");
  auto credential = credential_from_salted_password(mechanism, salted, salt, iterations);
  wipe(salted);
  return credential;
}

Result<Credential> credential_from_salted_password(Mechanism mechanism,
                                                   std::string_view salted_password,
                                                   std::string_view salt,
                                                   std::uint32_t iterations) {
  VARVE_TRY(check_parameters(mechanism, iterations));
  if (salted_password.size() != digest_size(mechanism))
    return Error(Errc::invalid_argument, "the salted password must have " +
                                             std::to_string(digest_size(mechanism)) + " bytes");
  Credential credential{mechanism,
                        iterations,
                        std::string(salt),
                        stored_key_of(mechanism, salted_password),
                        hmac(mechanism, salted_password, "Server Key"),
                        SessionSigner(salted_password).public_key()};
  VARVE_TRY(validate(credential));
  return credential;
}

bool verify_password(const Credential& credential, std::string_view password) {
  std::string salted =
      salt_password(credential.mechanism, password, credential.salt, credential.iterations);
  const std::string key = stored_key_of(credential.mechanism, salted);
  wipe(salted);
  return equal_secrets(key, credential.stored_key);
}

}  // namespace varve::inline v0::auth
