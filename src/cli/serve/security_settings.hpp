// The TLS and authentication settings that all listeners of `serve` share.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "oauth_settings.hpp"
#include "settings.hpp"
#include "varve/auth/listener_security.hpp"
#include "varve/logger.hpp"

namespace varve::cli::serve {

// Adds the keys that a named listener can replace, each after `prefix`.
void declare_listener_security(Settings& settings, const std::string& prefix,
                               auth::ListenerSecurity& listener, Tls& tls,
                               std::optional<std::vector<auth::Mechanism>>& mechanisms);

// Checks the `tls.*` keys against each other, and sets `listener.tls`.
Result<void> resolve_tls(auth::ListenerSecurity& listener, const Tls& tls);

class SecuritySettings {
 public:
  void declare(Settings& settings);

  // Call once the settings are final. Reads the password file and fills in dependent defaults.
  Result<void> resolve(const Settings& settings);

  const auth::ListenerSecurity& listener() const noexcept { return listener_; }  // without `access`

  // Loads the broker's users and ACLs, and the keys of the OAuth issuers.
  Result<auth::ListenerSecurity> open(stream::Broker& broker,
                                      const std::shared_ptr<Logger>& logger = nullptr) const;

  // Refuses settings that are weaker than what the broker has stored, and then stores the configured
  // users. The broker must be ready.
  Result<void> initialize(auth::AccessControl& access, Logger& logger) const;

 private:
  void declare_users(Settings& settings);
  bool uses_oauth() const noexcept;
  Result<void> check_users(const Settings& settings) const;
  bool uses_external_identities() const;
  Result<void> check_stored(const auth::AccessControl& access) const;

  auth::ListenerSecurity listener_;
  Tls tls_;
  OAuthSettings oauth_;
  std::optional<std::vector<auth::Mechanism>> mechanisms_;
  std::optional<bool> acls_;
  std::vector<std::string> super_users_;
  std::map<std::string, std::string> passwords_;  // by user
  std::string admin_ = "admin";
  std::string admin_password_;
  std::filesystem::path admin_password_file_;
};

}  // namespace varve::cli::serve
