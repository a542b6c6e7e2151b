#include "varve/auth/listener_security.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <utility>

#include "auth/listener_lock.hpp"
#include "auth/stored_format.hpp"

namespace varve::inline v0::auth {

ListenerSecurity bound_to(std::shared_ptr<stream::Service> service, ListenerSecurity security) {
  security.is_locked = nullptr;
  if (security.access || security.allow_anonymous) return security;
  struct Seen {
    std::atomic<bool> is_locked{false};
    std::atomic<std::uint64_t> revision{~std::uint64_t{0}};
  };
  security.is_locked = [broker = std::move(service), seen = std::make_shared<Seen>()] {
    const stream::Catalog& catalog = broker->catalog();
    if (const auto revision = catalog.values_revision();
        seen->revision != revision && !seen->is_locked) {
      if (!catalog.values(stored::space).empty() || !catalog.values(stored::enforced_space).empty())
        seen->is_locked = true;
      seen->revision = revision;
    }
    return seen->is_locked.load();
  };
  return security;
}

std::span<const Mechanism> ListenerSecurity::offered_mechanisms() const {
  static constexpr std::array passwords{Mechanism::scram_sha_256, Mechanism::scram_sha_512,
                                        Mechanism::plain};
  if (mechanisms.empty() && !allow_anonymous && access && access->requires_login())
    return passwords;
  return mechanisms;
}

Result<void> ListenerSecurity::check_user_creation(const Principal& principal) const {
  if (principal.kind != Principal::Kind::anonymous || allow_anonymous) return {};
  return Error(Errc::invalid_argument,
               "the first user would lock out every client without a login; start the server with "
               "--admin-password-file, or with auth.mechanisms=[] to store users without requiring "
               "logins");
}

Result<void> ListenerSecurity::check(std::string_view address, bool is_loopback) const {
  const auto refuse = [&](const std::string& why) {
    return Error(Errc::invalid_argument, "the listener on " + std::string(address) + " " + why);
  };
  if (tls && (tls->certificate.empty() || tls->key.empty()))
    return refuse("needs both a certificate and a key for TLS");
  if (client_certificates != ClientCertificates::none && (!tls || tls->authority.empty()))
    return refuse("asks for client certificates, which needs TLS and a certificate authority");
  if (is_locked && is_locked())
    return refuse(
        "would ignore the broker's users and ACLs; set ListenerSecurity::access, or "
        "allow_anonymous");
  if (!mechanisms.empty() && !access)
    return refuse("asks for logins, which needs ListenerSecurity::access");
  if (std::ranges::count(mechanisms, Mechanism::oauth_bearer) > 0 && !tokens)
    return refuse(
        "offers OAUTHBEARER, which needs ListenerSecurity::tokens (auth.oauth.* in varve serve)");
  const bool authenticates =
      !mechanisms.empty() || client_certificates == ClientCertificates::required;
  if (is_loopback || insecure || (tls && authenticates)) return {};
  const std::string missing = tls             ? "authentication"
                              : authenticates ? "TLS"
                                              : "TLS and authentication";
  return refuse("can be reached from other machines; set up " + missing +
                ", listen on 127.0.0.1, or set 'insecure'");
}

Principal ListenerSecurity::identify(std::string host,
                                     const std::optional<CertificateIdentity>& certificate) const {
  if (!certificate) return {.host = std::move(host)};
  if (certificate_name == CertificateName::java_subject)
    return {Principal::Kind::certificate, certificate->java_subject, std::move(host)};
  const bool short_name =
      certificate_name == CertificateName::common_name && !certificate->common_name.empty();
  return {Principal::Kind::certificate,
          short_name ? certificate->common_name : certificate->subject, std::move(host)};
}

}  // namespace varve::inline v0::auth
