// The one way in which varve's nodes use TLS: version 1.3, certificates on both sides; and where
// they may do without.
#pragma once

#include <algorithm>
#include <asio/ip/tcp.hpp>
#include <asio/ssl/context.hpp>
#include <memory>
#include <optional>

#include "raft/node/connection.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

// Null if there is none. Errors name the file at fault: the system's where it cannot be read,
// Errc::invalid_argument where it is not what it should be.
inline Result<std::unique_ptr<asio::ssl::context>> make_tls(const std::optional<Tls>& files) {
  std::unique_ptr<asio::ssl::context> context;
  if (!files) return context;
  context = std::make_unique<asio::ssl::context>(asio::ssl::context::tls);
  asio::error_code error;
  // Else OpenSSL asks for the password of an encrypted key, of whoever sits at the host's terminal.
  context->set_password_callback([](std::size_t, auto) { return std::string(); }, error);
  const std::filesystem::path* at_fault = nullptr;
  const auto read = [&](const std::filesystem::path& file, auto load) {
    if (at_fault != nullptr) return;
    load(file.string());
    if (error) at_fault = &file;
  };
  read(files->certificate,
       [&](const auto& name) { context->use_certificate_chain_file(name, error); });
  read(files->key, [&](const auto& name) {
    context->use_private_key_file(name, asio::ssl::context::pem, error);
  });
  read(files->authority, [&](const auto& name) { context->load_verify_file(name, error); });
  if (at_fault != nullptr) {
    if (error.category() == asio::system_category()) return to_error(error, at_fault->string());
    return Error(Errc::invalid_argument, at_fault->string() + ": " + error.message());
  }
  SSL_CTX_set_min_proto_version(context->native_handle(), TLS1_3_VERSION);
  // Who connects chooses the group, before it has shown a certificate: others cost the thread that
  // sends heartbeats up to thirty times as much. Where FIPS 140 rules there is no X25519.
  if (SSL_CTX_set1_groups_list(context->native_handle(), "X25519:P-256") != 1)
    SSL_CTX_set1_groups_list(context->native_handle(), "P-256");
  context->set_verify_mode(asio::ssl::verify_peer | asio::ssl::verify_fail_if_no_peer_cert);
  return context;
}

// Plain text goes to this machine itself, and to others only if the host said so.
inline Result<void> allow_plain_text(const auto& endpoints) {
  const auto is_local = [](const asio::ip::tcp::endpoint& one) {
    return one.address().is_loopback();
  };
  if (std::all_of(endpoints.begin(), endpoints.end(), is_local)) return {};
  return Error(Errc::invalid_argument,
               "it is on another machine: give certificates for TLS, or say insecure");
}

}  // namespace varve::inline v0::raft
