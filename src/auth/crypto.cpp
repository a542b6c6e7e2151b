#include "auth/crypto.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

#include "varve/detail/base/keep_openssl.hpp"

namespace varve::inline v0::auth {
namespace {

const EVP_MD* hash_function(Mechanism mechanism) {
  return mechanism == Mechanism::scram_sha_512 ? EVP_sha512() : EVP_sha256();
}

const unsigned char* input(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}
unsigned char* output(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }
int length(std::string_view text) { return static_cast<int>(text.size()); }

}  // namespace

std::size_t digest_size(Mechanism mechanism) noexcept {
  return mechanism == Mechanism::scram_sha_512 ? 64 : 32;
}

std::string digest(Mechanism mechanism, std::string_view data) {
  std::string out(digest_size(mechanism), '\0');
  if (EVP_Digest(input(data), data.size(), output(out), nullptr, hash_function(mechanism),
                 nullptr) != 1)
    out.clear();
  return out;
}

std::string hmac(Mechanism mechanism, std::string_view key, std::string_view data) {
  std::string out(digest_size(mechanism), '\0');
  if (key.empty() || HMAC(hash_function(mechanism), input(key), length(key), input(data),
                          data.size(), output(out), nullptr) == nullptr)
    out.clear();
  return out;
}

std::string salt_password(Mechanism mechanism, std::string_view password, std::string_view salt,
                          std::uint32_t iterations) {
  std::string out(digest_size(mechanism), '\0');
  if (PKCS5_PBKDF2_HMAC(password.data(), length(password), input(salt), length(salt),
                        static_cast<int>(iterations), hash_function(mechanism), length(out),
                        output(out)) != 1)
    out.clear();
  return out;
}

// From the kernel, so that a broker without TLS or users never has to initialize OpenSSL.
std::string random_bytes(std::size_t size) {
  std::string out(size, '\0');
  if (::getentropy(out.data(), out.size()) != 0) out.clear();
  return out;
}

bool equal_secrets(std::string_view a, std::string_view b) noexcept {
  return !a.empty() && a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

void wipe(std::string& secret) noexcept { OPENSSL_cleanse(secret.data(), secret.size()); }

}  // namespace varve::inline v0::auth
