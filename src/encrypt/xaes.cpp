#include "encrypt/xaes.hpp"

#include <openssl/core_names.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <climits>
#include <string>

#include "varve/detail/base/keep_openssl.hpp"

namespace varve::inline v0::encrypt {
namespace {

constexpr std::size_t half_nonce_bytes = Xaes::nonce_bytes / 2;

const unsigned char* octets(const std::byte* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}
unsigned char* octets(std::byte* bytes) { return reinterpret_cast<unsigned char*>(bytes); }

}  // namespace

bool Xaes::set_key(Bytes secret) {
  EVP_MAC* const cmac = EVP_MAC_fetch(nullptr, "CMAC", nullptr);
  cmac_.reset(cmac != nullptr ? EVP_MAC_CTX_new(cmac) : nullptr);
  EVP_MAC_free(cmac);
  gcm_.reset(EVP_CIPHER_CTX_new());
  std::string block_cipher = "AES-256-CBC";
  const std::array parameters{
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_CIPHER, block_cipher.data(), 0),
      OSSL_PARAM_construct_end()};
  return cmac_ && gcm_ &&
         EVP_MAC_init(cmac_.get(), octets(secret.data()), secret.size(), parameters.data()) == 1 &&
         EVP_CipherInit_ex2(gcm_.get(), EVP_aes_256_gcm(), nullptr, nullptr, 1, nullptr) == 1;
}

bool Xaes::mac(Bytes data, std::span<std::byte, mac_bytes> out) {
  std::size_t size = 0;
  return EVP_MAC_init(cmac_.get(), nullptr, 0, nullptr) == 1 &&
         EVP_MAC_update(cmac_.get(), octets(data.data()), data.size()) == 1 &&
         EVP_MAC_final(cmac_.get(), octets(out.data()), &size, out.size()) == 1;
}

// The first half of the nonce derives a key, and the second is the nonce of AES-GCM.
bool Xaes::run(Bytes nonce, Bytes in, Bytes associated, std::byte* out, bool encrypts) {
  std::array<std::byte, 4 + half_nonce_bytes> block{std::byte{0}, std::byte{1}, std::byte{'X'}};
  std::ranges::copy(nonce.first(half_nonce_bytes), block.begin() + 4);
  std::array<std::byte, 2 * mac_bytes> key{};
  bool good = mac(block, std::span(key).first<mac_bytes>());
  block[1] = std::byte{2};
  good =
      good && mac(block, std::span(key).last<mac_bytes>()) &&
      EVP_CipherInit_ex2(gcm_.get(), nullptr, octets(key.data()),
                         octets(nonce.data() + half_nonce_bytes), encrypts ? 1 : 0, nullptr) == 1;
  OPENSSL_cleanse(key.data(), key.size());
  const auto update = [this](Bytes data, std::byte* to) {
    int size = 0;
    return data.empty() || (data.size() <= INT_MAX &&
                            EVP_CipherUpdate(gcm_.get(), octets(to), &size, octets(data.data()),
                                             static_cast<int>(data.size())) == 1);
  };
  return good && update(associated, nullptr) && update(in, out);
}

bool Xaes::encrypt(Bytes nonce, Bytes plain, Bytes associated, std::span<std::byte> out) {
  std::byte* const tag = out.data() + plain.size();
  int size = 0;
  return run(nonce, plain, associated, out.data(), true) &&
         EVP_CipherFinal_ex(gcm_.get(), octets(tag), &size) == 1 &&
         EVP_CIPHER_CTX_ctrl(gcm_.get(), EVP_CTRL_AEAD_GET_TAG, tag_bytes, tag) == 1;
}

bool Xaes::decrypt(Bytes nonce, Bytes in, Bytes associated, std::span<std::byte> plain,
                   bool& authentic) {
  std::array<std::byte, tag_bytes> tag{};
  std::ranges::copy(in.last(tag_bytes), tag.begin());
  if (!run(nonce, in.first(plain.size()), associated, plain.data(), false) ||
      EVP_CIPHER_CTX_ctrl(gcm_.get(), EVP_CTRL_AEAD_SET_TAG, tag_bytes, tag.data()) != 1)
    return false;
  int size = 0;
  authentic = EVP_CipherFinal_ex(gcm_.get(), octets(tag.data()), &size) == 1;
  return true;
}

}  // namespace varve::inline v0::encrypt
