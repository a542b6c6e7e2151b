#include "scram.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <charconv>
#include <stdexcept>
#include <utility>

#include "report.hpp"

namespace varve::cli {
namespace {

const unsigned char* octets(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* writable(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }
int length_of(std::string_view text) { return static_cast<int>(text.size()); }

void require_openssl(bool succeeded) {
  if (!succeeded) throw std::runtime_error("OpenSSL cannot compute a SCRAM credential");
}

const EVP_MD* digest_of(ScramHash hash) {
  return hash == ScramHash::sha256 ? EVP_sha256() : EVP_sha512();
}

std::string digest_buffer(ScramHash hash) {
  std::string buffer(static_cast<std::size_t>(EVP_MD_get_size(digest_of(hash))), '\0');
  return buffer;
}

std::string hmac(ScramHash hash, std::string_view key, std::string_view text) {
  std::string out = digest_buffer(hash);
  require_openssl(HMAC(digest_of(hash), key.data(), length_of(key), octets(text), text.size(),
                       writable(out), nullptr) != nullptr);
  return out;
}

std::string encode_base64(std::string_view text) {
  std::string out(text.size() / 3 * 4 + 5, '\0');
  out.resize(
      static_cast<std::size_t>(EVP_EncodeBlock(writable(out), octets(text), length_of(text))));
  return out;
}

// Empty if the text is not base64.
std::string decode_base64(std::string_view text) {
  std::string out(text.size(), '\0');
  const int padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  const int length = EVP_DecodeBlock(writable(out), octets(text), length_of(text)) - padding;
  out.resize(length > 0 ? static_cast<std::size_t>(length) : 0);
  return out;
}

std::string scram_attribute(std::string_view message, char name) {
  const std::string padded = ',' + std::string(message) + ',';
  const std::size_t at = padded.find({',', name, '='});
  if (at == std::string::npos) return {};
  return padded.substr(at + 3, padded.find(',', at + 3) - at - 3);
}

}  // namespace

std::string random_salt() {
  std::string salt(24, '\0');
  require_openssl(RAND_bytes(writable(salt), length_of(salt)) == 1);
  return salt;
}

std::string salted_password(ScramHash hash, std::string_view password, std::string_view salt,
                            int iterations) {
  std::string out = digest_buffer(hash);
  require_openssl(PKCS5_PBKDF2_HMAC(password.data(), length_of(password), octets(salt),
                                    length_of(salt), iterations, digest_of(hash), length_of(out),
                                    writable(out)) == 1);
  return out;
}

ScramLogin::ScramLogin(ScramHash hash, std::string_view user, std::string password)
    : hash_(hash),
      password_(std::move(password)),
      nonce_(encode_base64(random_salt())),
      first_("n=") {
  for (const char c : user) first_ += c == '=' ? "=3D" : c == ',' ? "=2C" : std::string(1, c);
  first_ += ",r=" + nonce_;
}

Result<std::string> ScramLogin::final_message(const std::string& challenge) {
  const std::string nonce = scram_attribute(challenge, 'r');
  const std::string salt = decode_base64(scram_attribute(challenge, 's'));
  const std::string count = scram_attribute(challenge, 'i');
  int iterations = 0;
  std::from_chars(count.data(), count.data() + count.size(), iterations);
  // Too few iterations would make the proof easy to crack, and too many would hang the command.
  if (!nonce.starts_with(nonce_) || salt.empty() || iterations < 4096 || iterations > 1'000'000)
    return broker_error("the broker sent an invalid SCRAM challenge");
  const std::string salted = salted_password(hash_, password_, salt, iterations);
  const std::string without_proof = "c=biws,r=" + nonce;
  const std::string transcript = first_ + ',' + challenge + ',' + without_proof;
  std::string proof = hmac(hash_, salted, "Client Key");
  std::string stored_key = digest_buffer(hash_);
  require_openssl(EVP_Digest(proof.data(), proof.size(), writable(stored_key), nullptr,
                             digest_of(hash_), nullptr) == 1);
  const std::string signature = hmac(hash_, stored_key, transcript);
  for (std::size_t i = 0; i < proof.size(); ++i)
    proof[i] = static_cast<char>(proof[i] ^ signature[i]);
  expected_ = hmac(hash_, hmac(hash_, salted, "Server Key"), transcript);
  return without_proof + ",p=" + encode_base64(proof);
}

bool ScramLogin::verify(std::string_view last) const {
  const std::string signature = decode_base64(scram_attribute(last, 'v'));
  return !expected_.empty() && signature.size() == expected_.size() &&
         CRYPTO_memcmp(signature.data(), expected_.data(), signature.size()) == 0;
}

}  // namespace varve::cli
