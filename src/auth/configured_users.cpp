// The users that configurations own. Each node records the credential that it last configured, so
// that a restart with an unchanged file does not bring back a replaced password.
#include <algorithm>
#include <set>
#include <utility>

#include "auth/access_state.hpp"
#include "auth/crypto.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::auth {
namespace {

// The entry "NODE/USER". Without a credential, that node no longer configures the user.
struct UserClaim {
  std::string key{};
  std::string user{};
  std::optional<Credential> credential{};
  bool is_own = false;
  bool holds = false;  // a member of the cluster configures the user
};

std::string own_claim_prefix(const stream::Catalog& catalog) {
  const auto view = catalog.cluster();
  return std::to_string(view ? view->self : stream::single_node_id) + "/";
}

std::vector<UserClaim> user_claims(const stream::Catalog& catalog) {
  const std::string own = own_claim_prefix(catalog);
  std::set<std::string> members{own};
  if (const auto view = catalog.cluster())
    for (const stream::NodeInfo& node : view->nodes) members.insert(std::to_string(node.id) + "/");
  std::vector<UserClaim> all;
  for (const stream::KeyValue& entry : catalog.values(stored::configured_space)) {
    const std::string node = entry.key.substr(0, entry.key.find('/') + 1);
    const std::string value = entry.value.value_or("");
    // A value of a later version holds its user too.
    all.push_back({entry.key, entry.key.substr(node.size()), stored::first_credential(value),
                   node == own, members.contains(node) && value != stored::user_value({})});
  }
  return all;
}

}  // namespace

Result<void> AccessControl::Impl::check_unconfigured(std::string_view user) const {
  if (!configured.contains(user) &&
      std::ranges::count(user_claims(service->catalog()), user, &UserClaim::user) == 0)
    return {};
  return Error(Errc::invalid_argument,
               "the user '" + std::string(user) +
                   "' comes from the configuration; change or remove it in auth.users or "
                   "auth.admin_password_file (--admin-password-file), and restart every node");
}

Result<void> AccessControl::Impl::store_configured(const std::string& user,
                                                   const std::string& password,
                                                   ConfiguredUsers& done) {
  bool is_recorded = false;
  bool is_edited = false;
  bool is_held = false;
  for (const UserClaim& claim : user_claims(service->catalog())) {
    if (claim.user != user || !claim.holds) continue;
    is_held = true;
    if (!claim.is_own) continue;
    is_recorded = claim.credential && verify_password(*claim.credential, password);
    is_edited = !is_recorded;
  }
  const bool is_stored =
      verify_password(credential_for(user, Mechanism::scram_sha_256), password) &&
      verify_password(credential_for(user, Mechanism::scram_sha_512), password);
  if (!is_stored && is_held && !is_edited) done.outdated.push_back(user);
  if (is_recorded) return {};
  VARVE_TRY_ASSIGN(const Credential sha_256, make_credential(Mechanism::scram_sha_256, password));
  const bool stores = !is_stored && (is_edited || !is_held);
  if (stores) {
    VARVE_TRY_ASSIGN(const Credential sha_512, make_credential(Mechanism::scram_sha_512, password));
    VARVE_TRY(store_user(user, {sha_256, sha_512}));
    done.stored.push_back(user);
  }
  const Result<void> recorded = store_values(
      *service, {{own_claim_prefix(service->catalog()) + user, stored::user_value({&sha_256, 1})}},
      stored::configured_space);
  // The start that first stores this entry may meet a full disk.
  return stores || replicated ? recorded : Result<void>();
}

// A node withdraws its claims before it reads the others, so that the last of several sees them all.
Result<void> AccessControl::Impl::delete_unconfigured(ConfiguredUsers& done) {
  for (const UserClaim& claim : user_claims(service->catalog()))
    if (claim.is_own && claim.holds && !configured.contains(claim.user))
      VARVE_TRY(
          store_values(*service, {{claim.key, stored::user_value({})}}, stored::configured_space));
  const std::vector<UserClaim> claims = user_claims(service->catalog());
  std::set<std::string_view> held;
  for (const UserClaim& claim : claims)
    if (claim.holds || configured.contains(claim.user)) held.insert(claim.user);
  for (const UserClaim& claim : claims) {
    if (held.contains(claim.user)) continue;
    std::shared_lock lock(mutex);
    const bool exists = users.users.contains(claim.user);
    lock.unlock();
    if (exists) {
      VARVE_TRY(store_user(claim.user, {}));
      done.deleted.push_back(claim.user);
    }
    VARVE_TRY(store_values(*service, {{claim.key}}, stored::configured_space));
  }
  return {};
}

Result<void> AccessControl::remember_external_identities() {
  if (has_had_external_identities()) return {};
  return store_values(*impl_->service,
                      {{std::string(stored::enforced_identity_key), stored::acl_value()}},
                      stored::enforced_space);
}

bool AccessControl::has_had_external_identities() const {
  return impl_->service->catalog()
      .value(stored::enforced_space, stored::enforced_identity_key)
      .has_value();
}

Result<ConfiguredUsers> AccessControl::store_configuration() {
  const std::lock_guard changing(impl_->change_mutex);
  VARVE_TRY(impl_->check_current());
  static_cast<void>(impl_->remember_enforcement());  // or else the next change stores it
  ConfiguredUsers done;
  for (const auto& [user, password] : impl_->configured)
    VARVE_TRY(impl_->store_configured(user, password, done));
  VARVE_TRY(impl_->delete_unconfigured(done));
  return done;
}

}  // namespace varve::inline v0::auth
