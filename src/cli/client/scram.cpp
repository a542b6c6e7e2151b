#include "scram.hpp"

#include <charconv>
#include <stdexcept>
#include <utility>

#include "auth/crypto.hpp"
#include "common/base64.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

// The functions of auth/crypto.hpp return an empty string if they fail.
std::string computed(std::string result) {
  if (result.empty()) throw std::runtime_error("OpenSSL cannot compute a SCRAM credential");
  return result;
}

std::string scram_attribute(std::string_view message, char name) {
  const std::string padded = ',' + std::string(message) + ',';
  const std::size_t at = padded.find({',', name, '='});
  if (at == std::string::npos) return {};
  return padded.substr(at + 3, padded.find(',', at + 3) - at - 3);
}

// Empty if the attribute is missing or not base64.
std::string binary_attribute(std::string_view message, char name) {
  return common::from_padded_base64(scram_attribute(message, name)).value_or("");
}

}  // namespace

std::string random_salt() { return computed(auth::random_bytes(24)); }

std::string salted_password(auth::Mechanism hash, std::string_view password, std::string_view salt,
                            int iterations) {
  return computed(
      auth::salt_password(hash, password, salt, static_cast<std::uint32_t>(iterations)));
}

ScramLogin::ScramLogin(auth::Mechanism hash, std::string_view user, std::string password)
    : hash_(hash),
      password_(std::move(password)),
      nonce_(common::to_base64(random_salt())),
      first_("n=") {
  for (const char c : user) first_ += c == '=' ? "=3D" : c == ',' ? "=2C" : std::string(1, c);
  first_ += ",r=" + nonce_;
}

Result<std::string> ScramLogin::final_message(const std::string& challenge) {
  const std::string nonce = scram_attribute(challenge, 'r');
  const std::string salt = binary_attribute(challenge, 's');
  const std::string count = scram_attribute(challenge, 'i');
  int iterations = 0;
  std::from_chars(count.data(), count.data() + count.size(), iterations);
  // Too few iterations would make the proof easy to crack, and too many would hang the command.
  if (!nonce.starts_with(nonce_) || salt.empty() || iterations < 4096 || iterations > 1'000'000)
    return broker_error("the broker sent an invalid SCRAM challenge");
  const std::string salted = salted_password(hash_, password_, salt, iterations);
  const std::string without_proof = "c=biws,r=" + nonce;
  const std::string transcript = first_ + ',' + challenge + ',' + without_proof;
  const auto hmac = [this](std::string_view key, std::string_view data) {
    return computed(auth::hmac(hash_, key, data));
  };
  std::string proof = hmac(salted, "Client Key");
  const std::string stored_key = computed(auth::digest(hash_, proof));
  const std::string signature = hmac(stored_key, transcript);
  for (std::size_t i = 0; i < proof.size(); ++i)
    proof[i] = static_cast<char>(proof[i] ^ signature[i]);
  expected_ = hmac(hmac(salted, "Server Key"), transcript);
  return without_proof + ",p=" + common::to_base64(proof);
}

bool ScramLogin::verify(std::string_view last) const {
  return auth::equal_secrets(expected_, binary_attribute(last, 'v'));
}

}  // namespace varve::cli
