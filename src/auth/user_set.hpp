// UserSet: users and their credentials in memory. Not thread-safe.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "varve/auth/credential.hpp"

namespace varve::inline v0::auth {

// Returns Errc::invalid_argument unless a user may have this name.
Result<void> validate_user_name(std::string_view name);

struct UserSet {
  // The credential to check a login against; for PLAIN, any of the user's. If there is none, the
  // result is a decoy that no password matches. It has a stable salt and the parameters of a real
  // credential, so neither the reply nor its timing shows whether the user exists.
  Credential credential_for(std::string_view user, Mechanism mechanism) const;

  std::map<std::string, std::vector<Credential>, std::less<>> users{};  // sorted by mechanism
  std::string decoy_key{};                                              // random
};

}  // namespace varve::inline v0::auth
