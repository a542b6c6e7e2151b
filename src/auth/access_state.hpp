// The state behind AccessControl.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <string>
#include <string_view>

#include "auth/acl_set.hpp"
#include "auth/password_checker.hpp"
#include "auth/user_set.hpp"
#include "varve/auth/access_control.hpp"

namespace varve::inline v0::stream {
class Service;
}

namespace varve::inline v0::auth {

struct AccessControl::Impl {
  Credential credential_for(std::string_view user, Mechanism mechanism) const {
    const std::shared_lock lock(mutex);
    return users.credential_for(user, mechanism);
  }
  bool is_exempt(const Principal& principal) const {
    return !enforce_acls || super_users.contains(principal.name);
  }
  // Needs `change_mutex`. No credentials delete the user.
  Result<void> store_user(std::string_view user, std::vector<Credential> credentials);

  std::shared_ptr<stream::Service> service{};
  bool enforce_acls = false;
  std::set<std::string> super_users{};

  // A change holds `change_mutex` throughout, and `mutex` only to publish what is already on disk.
  // Either one is enough for reading.
  std::mutex change_mutex{};
  mutable std::shared_mutex mutex{};
  UserSet users{};
  AclSet acls{};

  // Last, because its thread uses the members above.
  PasswordChecker passwords{
      [this](std::string_view user) { return credential_for(user, Mechanism::plain); }};
};

}  // namespace varve::inline v0::auth
