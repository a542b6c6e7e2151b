// The state behind AccessControl.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>
#include <string_view>

#include "auth/accounts.hpp"
#include "auth/acl_set.hpp"
#include "auth/password_checker.hpp"
#include "auth/stored_format.hpp"
#include "auth/user_set.hpp"
#include "stream/api/service.hpp"
#include "varve/auth/access_control.hpp"

namespace varve::inline v0::auth {

// Writes the broker's values, and waits for the result.
Result<void> store_values(stream::Service& service, std::vector<stream::KeyValue> changes,
                          std::string_view space = stored::space);

struct AccessControl::Impl {
  Credential credential_for(std::string_view user, Mechanism mechanism) {
    refresh();
    const std::shared_lock lock(mutex);
    return users.credential_for(user, mechanism);
  }
  bool enforces_acls() {
    if (!enforce_acls) refresh();
    return enforce_acls.value_or(has_had_acls);
  }
  bool is_exempt(const Principal& principal) {
    return !enforces_acls() || super_users.contains(principal.name);
  }
  // In a cluster, other nodes change users and ACLs too. This reloads them if they have changed.
  // Call it without `mutex`.
  void refresh();
  // Sets the two flags below from this node's copy, even if that is not current.
  void notice_stored();
  // Refreshes, and fails if a change would be based on incomplete data.
  Result<void> check_current();
  // Stores that ACLs are enforced, if they are, so that losing the last one grants nothing.
  Result<void> remember_enforcement();
  // Fails if a configuration owns the user.
  Result<void> check_unconfigured(std::string_view user) const;
  // These two need `change_mutex`, and are the steps of store_configuration().
  Result<void> store_configured(const std::string& user, const std::string& password,
                                ConfiguredUsers& done);
  Result<void> delete_unconfigured(ConfiguredUsers& done);
  // Makes a stored change visible.
  void publish(const std::function<void()>& change);
  // Needs `change_mutex`. No credentials delete the user.
  Result<void> store_user(std::string_view user, std::vector<Credential> credentials);

  std::shared_ptr<stream::Service> service{};
  bool replicated = false;
  std::optional<bool> enforce_acls{};
  std::set<std::string> super_users{};
  std::map<std::string, std::string, std::less<>> configured{};  // passwords by user

  // Neither is ever reset.
  std::atomic<bool> has_had_users{false};
  std::atomic<bool> has_had_acls{false};

  // A change holds `change_mutex` throughout, and `mutex` only to publish what is already on disk.
  std::mutex change_mutex{};
  mutable std::shared_mutex mutex{};
  UserSet users{};
  Accounts accounts{};
  AclSet acls{};
  std::optional<Error> unavailable{};  // why both sets are empty, so that they allow nothing

  std::mutex reload_mutex{};
  std::atomic<bool> awaits_node{false};                    // it was not ready at the last load
  std::atomic<std::uint64_t> revision{~std::uint64_t{0}};  // of the values that were loaded

  // Last, because its thread uses the members above.
  PasswordChecker passwords{
      [this](std::string_view user) { return credential_for(user, Mechanism::plain); }};
};

}  // namespace varve::inline v0::auth
