#include "auth/signing_key.hpp"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include <algorithm>

#include "common/c_handle.hpp"

namespace varve::inline v0::auth {
namespace {

struct SignatureAlgorithm {
  std::string_view name{};
  std::string_view key_type{};
  const char* hash = nullptr;
  std::size_t coordinate_bytes = 0;  // ECDSA only
};

constexpr SignatureAlgorithm signature_algorithms[] = {
    {"RS256", "RSA", "SHA256"},       {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},       {"PS256", "RSA", "SHA256"},
    {"PS384", "RSA", "SHA384"},       {"PS512", "RSA", "SHA512"},
    {"ES256", "P-256", "SHA256", 32}, {"ES384", "P-384", "SHA384", 48},
    {"ES512", "P-521", "SHA512", 66}, {"EdDSA", "Ed25519"}};

const SignatureAlgorithm* find_algorithm(std::string_view SignatureAlgorithm::*field,
                                         std::string_view value) noexcept {
  const auto* const found = std::ranges::find(signature_algorithms, value, field);
  return found == std::end(signature_algorithms) ? nullptr : found;
}

using BigNumber = common::CHandle<BIGNUM, BN_free>;
using KeyParameters = common::CHandle<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free>;

const unsigned char* octets(std::string_view raw) {
  return reinterpret_cast<const unsigned char*>(raw.data());
}

BigNumber to_big_number(std::string_view raw) {
  return BigNumber(BN_bin2bn(octets(raw), static_cast<int>(raw.size()), nullptr));
}

EVP_PKEY* build_public_key(const char* type, const KeyParameters& builder) {
  const common::CHandle<OSSL_PARAM, OSSL_PARAM_free> parameters(
      OSSL_PARAM_BLD_to_param(builder.get()));
  const common::CHandle<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  if (parameters && context && EVP_PKEY_fromdata_init(context.get()) == 1)
    EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get());
  return key;
}

// A token has the two numbers side by side, and OpenSSL takes DER. Empty after a failure.
std::string ecdsa_to_der(std::string_view signature, std::size_t half) {
  if (signature.size() != 2 * half) return {};
  const common::CHandle<ECDSA_SIG, ECDSA_SIG_free> pair(ECDSA_SIG_new());
  BigNumber r = to_big_number(signature.substr(0, half));
  BigNumber s = to_big_number(signature.substr(half));
  if (!pair || !r || !s) return {};
  ECDSA_SIG_set0(pair.get(), r.release(), s.release());
  const int size = i2d_ECDSA_SIG(pair.get(), nullptr);
  if (size <= 0) return {};
  std::string der(static_cast<std::size_t>(size), '\0');
  auto* out = reinterpret_cast<unsigned char*>(der.data());
  i2d_ECDSA_SIG(pair.get(), &out);
  return der;
}

}  // namespace

bool is_signature_algorithm(std::string_view name) noexcept {
  return find_algorithm(&SignatureAlgorithm::name, name) != nullptr;
}

std::optional<SigningKey> SigningKey::adopt(EVP_PKEY* key, std::string_view type) {
  ERR_clear_error();
  if (key == nullptr) return std::nullopt;
  SigningKey made;
  made.key_.reset(key, EVP_PKEY_free);
  made.type_ = type;
  return made;
}

std::optional<SigningKey> SigningKey::rsa(std::string_view modulus, std::string_view exponent) {
  const BigNumber n = to_big_number(modulus);
  const BigNumber e = to_big_number(exponent);
  const KeyParameters builder(OSSL_PARAM_BLD_new());
  const bool valid = n && e && builder && BN_num_bits(n.get()) >= 2048 &&
                     BN_num_bits(e.get()) >= 2 &&
                     OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, n.get()) == 1 &&
                     OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, e.get()) == 1;
  return adopt(valid ? build_public_key("RSA", builder) : nullptr, "RSA");
}

std::optional<SigningKey> SigningKey::elliptic(const std::string& curve, std::string_view x,
                                               std::string_view y) {
  const SignatureAlgorithm* const known = find_algorithm(&SignatureAlgorithm::key_type, curve);
  const std::size_t size = known != nullptr ? known->coordinate_bytes : 0;
  if (size == 0 || x.size() > size || y.size() > size) return std::nullopt;
  std::string point(1, POINT_CONVERSION_UNCOMPRESSED);
  // Some issuers leave out leading zeros.
  point.append(size - x.size(), '\0').append(x).append(size - y.size(), '\0').append(y);
  const KeyParameters builder(OSSL_PARAM_BLD_new());
  const bool valid = builder &&
                     OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME,
                                                     curve.c_str(), 0) == 1 &&
                     OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY,
                                                      point.data(), point.size()) == 1;
  return adopt(valid ? build_public_key("EC", builder) : nullptr, curve);
}

std::optional<SigningKey> SigningKey::ed25519(std::string_view point) {
  return adopt(EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, octets(point), point.size()),
               "Ed25519");
}

bool SigningKey::verifies(std::string_view algorithm, std::string_view message,
                          std::string_view signature) const {
  const SignatureAlgorithm* const known = find_algorithm(&SignatureAlgorithm::name, algorithm);
  if (known == nullptr || known->key_type != type_) return false;
  const std::string encoded = known->coordinate_bytes == 0
                                  ? std::string(signature)
                                  : ecdsa_to_der(signature, known->coordinate_bytes);
  const common::CHandle<EVP_MD_CTX, EVP_MD_CTX_free> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* settings = nullptr;
  bool valid = context && EVP_DigestVerifyInit_ex(context.get(), &settings, known->hash, nullptr,
                                                  nullptr, key_.get(), nullptr) == 1;
  if (valid && algorithm.starts_with("PS"))
    valid = EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) > 0 &&
            EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, RSA_PSS_SALTLEN_DIGEST) > 0;
  valid = valid && EVP_DigestVerify(context.get(), octets(encoded), encoded.size(), octets(message),
                                    message.size()) == 1;
  ERR_clear_error();  // this thread may also run TLS, which reads the same queue
  return valid;
}

}  // namespace varve::inline v0::auth
