// TLS settings shared by Raft nodes and the gateways.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "varve/export.hpp"

namespace varve::inline v0 {

// Files in PEM format.
struct Tls {
  std::filesystem::path certificate{};  // this side's certificate, followed by its intermediates
  std::filesystem::path key{};          // its private key, not encrypted
  // The certificate authorities (CAs) that sign the other side's certificates. A server that does
  // not ask for client certificates needs none.
  std::filesystem::path authority{};
};

// Whether a server asks clients for a certificate. One that is presented is always verified.
enum class ClientCertificates : std::uint8_t { none, optional, required };

enum class TlsVersion : std::uint8_t { tls1_2, tls1_3 };

// The names in a verified certificate, in UTF-8.
struct CertificateIdentity {
  std::string subject{};      // in the form of RFC 2253: "CN=alice,O=Example"
  std::string common_name{};  // empty unless the subject has exactly one
  // The subject as Java and Kafka write it. It differs for attributes that RFC 2253 has no keyword
  // for, such as an e-mail address, and for values with '=' or '#'.
  std::string java_subject{};
};

}  // namespace varve::inline v0
