#include "auth/session_signer.hpp"

#include <openssl/err.h>

#include <array>

#include "auth/crypto.hpp"

namespace varve::inline v0::auth {

SessionSigner::SessionSigner(std::string_view salted_password) {
  std::string seed = hmac(Mechanism::scram_sha_256, salted_password, "varve Session Key");
  key_.reset(EVP_PKEY_new_raw_private_key(
      EVP_PKEY_ED25519, nullptr, reinterpret_cast<const unsigned char*>(seed.data()), seed.size()));
  wipe(seed);
  ERR_clear_error();  // this thread may also run TLS, which reads the same queue
}

std::string SessionSigner::public_key() const {
  std::array<unsigned char, 32> point{};
  std::size_t size = point.size();
  if (!key_ || EVP_PKEY_get_raw_public_key(key_.get(), point.data(), &size) != 1) return {};
  return {point.begin(), point.end()};
}

std::string SessionSigner::sign(std::string_view message) const {
  std::array<unsigned char, 64> signature{};
  std::size_t size = signature.size();
  const common::CHandle<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  if (!key_ || !context ||
      EVP_DigestSignInit(context.get(), nullptr, nullptr, nullptr, key_.get()) != 1 ||
      EVP_DigestSign(context.get(), signature.data(), &size,
                     reinterpret_cast<const unsigned char*>(message.data()), message.size()) != 1)
    return {};
  return {signature.begin(), signature.end()};
}

}  // namespace varve::inline v0::auth
