#include "net/tls_files.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>
#include <memory>
#include <system_error>

#include "common/read_file.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::net {
namespace {

using PemInput = std::unique_ptr<BIO, decltype(&BIO_free)>;
using OwnedCertificate = std::unique_ptr<X509, decltype(&X509_free)>;

Result<std::string> read_pem_file(const std::filesystem::path& path) {
  std::string content;
  VARVE_TRY(common::read_file(path, content, std::size_t{16} << 20));
  return content;
}

// Converts and clears OpenSSL's error queue.
Error content_error(const std::filesystem::path& file, const char* expected) {
  const auto code = ERR_peek_error();
  const char* const reason = code != 0 ? ERR_reason_error_string(code) : nullptr;
  ERR_clear_error();
  return {Errc::invalid_argument, file.string() + ": " + (reason != nullptr ? reason : "unusable") +
                                      "; expected " + expected + " in PEM format"};
}

PemInput open_pem(const std::string& pem) {
  return {BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), &BIO_free};
}

// Otherwise OpenSSL prompts on the application's terminal for the password of an encrypted key.
int no_password(char*, int, int, void*) { return 0; }

// Returns none if any of them is malformed or cut off.
std::vector<OwnedCertificate> certificates_in(const std::string& pem) {
  const PemInput in = open_pem(pem);
  if (!in) return {};
  std::vector<OwnedCertificate> all;
  while (OwnedCertificate one{PEM_read_bio_X509_AUX(in.get(), nullptr, no_password, nullptr),
                              &X509_free})
    all.push_back(std::move(one));
  if (all.empty() || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return {};
  ERR_clear_error();
  return all;
}

bool use_chain(SSL_CTX& context, const std::string& pem) {
  const auto chain = certificates_in(pem);
  if (chain.empty() || SSL_CTX_use_certificate(&context, chain.front().get()) != 1) return false;
  for (std::size_t i = 1; i < chain.size(); ++i)
    if (SSL_CTX_ctrl(&context, SSL_CTRL_CHAIN_CERT, 1, chain[i].get()) != 1) return false;
  return true;
}

bool use_key(SSL_CTX& context, const std::string& pem) {
  const PemInput in = open_pem(pem);
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      in ? PEM_read_bio_PrivateKey(in.get(), nullptr, no_password, nullptr) : nullptr,
      &EVP_PKEY_free);
  return key && SSL_CTX_use_PrivateKey(&context, key.get()) == 1 &&
         SSL_CTX_check_private_key(&context) == 1;
}

bool use_authorities(SSL_CTX& context, const std::string& pem) {
  X509_STORE* const store = SSL_CTX_get_cert_store(&context);
  // An intermediate CA is trusted by itself. Its root would admit the clients of other CAs too.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  const auto authorities = certificates_in(pem);
  for (const OwnedCertificate& one : authorities)
    if (X509_STORE_add_cert(store, one.get()) != 1) return false;
  return !authorities.empty();
}

std::chrono::sys_seconds to_sys_seconds(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  return std::chrono::sys_seconds(std::chrono::seconds(::timegm(&parts)));
}

}  // namespace

Result<TlsPem> read_tls_files(const Tls& files, ClientCertificates peers, const TlsPem* earlier) {
  TlsPem pem = earlier != nullptr ? *earlier : TlsPem();
  const auto read = [&](const std::filesystem::path& path, std::string& into) -> Result<void> {
    std::error_code ignored;
    if (earlier != nullptr && std::filesystem::is_other(path, ignored)) return {};
    VARVE_TRY_ASSIGN(into, read_pem_file(path));
    return {};
  };
  VARVE_TRY(read(files.certificate, pem.certificate));
  VARVE_TRY(read(files.key, pem.key));
  if (peers != ClientCertificates::none) VARVE_TRY(read(files.authority, pem.authority));
  return pem;
}

Result<void> use_tls_files(SSL_CTX& context, const Tls& files, ClientCertificates peers,
                           const TlsPem& pem) {
  if (!use_chain(context, pem.certificate))
    return content_error(files.certificate, "a certificate");
  if (!use_key(context, pem.key))
    return content_error(files.key, "the certificate's unencrypted private key");
  if (peers != ClientCertificates::none && !use_authorities(context, pem.authority))
    return content_error(files.authority, "CA certificates");
  return {};
}

std::vector<Validity> validities_in(const std::string& pem) {
  const auto certificates = certificates_in(pem);
  std::vector<Validity> all;
  all.reserve(certificates.size());
  for (const OwnedCertificate& one : certificates)
    all.push_back({to_sys_seconds(X509_get0_notBefore(one.get())),
                   to_sys_seconds(X509_get0_notAfter(one.get()))});
  ERR_clear_error();
  return all;
}

}  // namespace varve::inline v0::net
