// SessionSigner: the Ed25519 key pair that follows from a salted password.
#pragma once

#include <openssl/evp.h>

#include <string>
#include <string_view>

#include "common/c_handle.hpp"

namespace varve::inline v0::auth {

// Strings hold raw bytes, and are empty if OpenSSL fails or has no Ed25519.
class SessionSigner {
 public:
  explicit SessionSigner(std::string_view salted_password);

  std::string public_key() const;
  std::string sign(std::string_view message) const;

 private:
  common::CHandle<EVP_PKEY, EVP_PKEY_free> key_;
};

}  // namespace varve::inline v0::auth
