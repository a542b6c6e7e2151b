// The settings of the OAuth issuers: `auth.oauth.*`, and `auth.oauth.issuers.NAME.*` for further ones.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "settings.hpp"
#include "varve/auth/token_verifier.hpp"

namespace varve::cli::serve {

class OAuthSettings {
 public:
  void declare(Settings& settings);

  bool is_used() const noexcept { return has_main() || !named_.empty(); }

  // Fails with Errc::invalid_argument unless there is an issuer, and each is complete.
  Result<void> check(const Settings& settings) const;

  std::vector<auth::TokenOptions> issuers() const;

 private:
  struct Named {
    auth::TokenOptions options{};
    Settings table{};  // points into `options`
  };

  bool has_main() const noexcept;
  Result<void> set_named(const Value& value);
  nlohmann::json printed() const;

  auth::TokenOptions main_;
  std::map<std::string, Named> named_;  // by the prefix of their keys
};

}  // namespace varve::cli::serve
