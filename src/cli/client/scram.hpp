// The client side of SCRAM (RFC 5802), as Kafka uses it: no channel binding, no SASLprep.
#pragma once

#include <string>
#include <string_view>

#include "varve/auth/credential.hpp"
#include "varve/result.hpp"

namespace varve::cli {

// Throws std::runtime_error if OpenSSL fails, as do the functions below.
std::string random_salt();

std::string salted_password(auth::Mechanism hash, std::string_view password, std::string_view salt,
                            int iterations);

// One login. Call the three methods in order.
class ScramLogin {
 public:
  ScramLogin(auth::Mechanism hash, std::string_view user, std::string password);

  std::string first_message() const { return "n,," + first_; }
  Result<std::string> final_message(const std::string& challenge);

  // Whether the broker proved that it knows the credential.
  bool verify(std::string_view last) const;

 private:
  auth::Mechanism hash_;
  std::string password_;
  std::string nonce_;
  std::string first_;
  std::string expected_;
};

}  // namespace varve::cli
