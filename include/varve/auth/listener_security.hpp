// ListenerSecurity: the encryption, authentication and authorization settings of any gateway.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/auth/access_control.hpp"
#include "varve/auth/token_verifier.hpp"
#include "varve/export.hpp"
#include "varve/tls.hpp"

namespace varve::inline v0::auth {

// Which part of a client certificate becomes the principal's name.
enum class CertificateName : std::uint8_t {
  subject,       // "CN=alice,O=Example"
  common_name,   // "alice"; the subject if it has no single common name
  java_subject,  // the subject exactly as Kafka writes it; see CertificateIdentity
};

// The default is plain text, which is valid on loopback only, with a login once the broker has users.
struct VARVE_EXPORT ListenerSecurity {
  std::optional<Tls> tls{};
  ClientCertificates client_certificates = ClientCertificates::none;
  TlsVersion tls_version_min = TlsVersion::tls1_2;
  CertificateName certificate_name = CertificateName::subject;

  // If not empty, a client without a certificate must log in. Kafka clients use one of these
  // mechanisms, and other clients a password. Needs `access`. If empty, the same applies with the
  // three password mechanisms once AccessControl::requires_login().
  std::vector<Mechanism> mechanisms{};
  // Users and ACLs. If null, every request is allowed while the broker stores none. Once it does,
  // the server refuses all requests, and does not start again.
  std::shared_ptr<AccessControl> access{};

  // Allows a listener off loopback that lacks TLS or authentication.
  bool insecure = false;

  // Checks the tokens of Mechanism::oauth_bearer, which needs it.
  std::shared_ptr<TokenVerifier> tokens{};

  // With empty `mechanisms`, serves clients without a login although the broker has users. ACLs
  // still apply to them, unless `access` is null.
  bool allow_anonymous = false;

  // A server without `access` sets this in its own copy: whether the broker stores users or ACLs.
  std::function<bool()> is_locked{};

  // A gateway calls this before it listens on `address`. Returns Errc::invalid_argument if the
  // settings contradict each other or would leave the listener open to the network.
  Result<void> check(std::string_view address, bool is_loopback) const;

  // The principal of a new connection: its certificate's, or anonymous.
  Principal identify(std::string host, const std::optional<CertificateIdentity>& certificate) const;

  // The mechanisms that are in force now. Empty if no login is required.
  std::span<const Mechanism> offered_mechanisms() const;

  // Whether the client must log in before any other request.
  bool needs_login(const Principal& principal) const {
    return principal.kind == Principal::Kind::anonymous && !offered_mechanisms().empty();
  }

  // A gateway calls this before it creates a user for a client. Returns Errc::invalid_argument if
  // that would lock out the client and all others like it.
  Result<void> check_user_creation(const Principal& principal) const;

  // See AccessControl::is_revoked().
  bool is_revoked(const Principal& principal) const {
    return access && access->is_revoked(principal);
  }

  // AccessControl::allows, and false for a client that still has to log in.
  bool allows(const Principal& principal, Operation operation, ResourceType type,
              std::string_view name) const {
    if (!access && is_locked && is_locked()) return false;
    return !needs_login(principal) && (!access || access->allows(principal, operation, type, name));
  }
};

}  // namespace varve::inline v0::auth
