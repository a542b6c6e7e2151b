#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include "auth/access_state.hpp"
#include "auth/acl_names.hpp"
#include "auth/acl_rules.hpp"
#include "auth/crypto.hpp"
#include "auth/session_token.hpp"
#include "auth/stored_format.hpp"
#include "options/checks.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::size_t users_max = 100'000;
constexpr std::size_t acls_max = 100'000;
constexpr std::size_t removal_bytes_max = std::size_t{128} << 10;  // of one atomic write
constexpr const char* acls_are_off =
    "ACLs are stored but not enforced; set auth.acls and auth.super_users";

bool is_node_ready(const stream::Service& service) {
  const auto view = service.catalog().cluster();
  return !view || view->ready;
}

Result<void> load_all(const stream::Service& service, UserSet& users, AclSet& acls) {
  if (!is_node_ready(service))
    return Error(stream::Errc::broker_not_available, "this node has not joined its cluster yet");
  for (const stream::KeyValue& entry : service.catalog().values(stored::space))
    VARVE_TRY(stored::load(entry.key, entry.value.value_or(""), users, acls));
  return {};
}

Error not_found(std::string context) {
  return {std::make_error_code(std::errc::no_such_file_or_directory), std::move(context)};
}

}  // namespace

Result<void> store_values(stream::Service& service, std::vector<stream::KeyValue> changes,
                          std::string_view space) {
  const auto start = [&](auto done) {
    service.catalog().write_values(std::string(space), std::move(changes), std::move(done));
  };
  return stream::wait_for<stream::Status>(start).result();
}

Result<void> check_login(std::string_view user, std::string_view password) {
  VARVE_TRY(validate_user_name(user));
  return validate_password(password);
}

Result<void> check_super_user(std::string_view name) {
  return check_rules(
      {{!name.empty() && name != "User:", "a super user has an empty name; remove it"}});
}

Result<std::shared_ptr<AccessControl>> AccessControl::open(stream::Broker& broker,
                                                           AccessOptions options) {
  auto impl = std::make_unique<Impl>();
  impl->service = broker.service();
  if (!impl->service) return Error(Errc::closed, "the Broker was moved from");
  impl->enforce_acls = options.enforce_acls;
  for (std::string& name : options.super_users) {
    VARVE_TRY(check_super_user(name));
    if (name.starts_with("User:")) name.erase(0, 5);
    impl->super_users.insert(std::move(name));
  }
  if (!impl->enforce_acls && !impl->super_users.empty()) impl->enforce_acls = true;
  for (auto& [user, password] : options.users) {
    VARVE_TRY(check_login(user, password));
    impl->configured.emplace(user, std::move(password));
  }
  impl->has_had_users = !impl->configured.empty();
  impl->notice_stored();
  impl->users.decoy_key = random_bytes(32);  // stored with the first user
  impl->replicated = impl->service->catalog().cluster() != nullptr;
  if (!impl->replicated) VARVE_TRY(load_all(*impl->service, impl->users, impl->acls));
  for (const auto& [name, credentials] : impl->users.users) impl->accounts.add(name);
  return std::shared_ptr<AccessControl>(new AccessControl(std::move(impl)));
}

AccessControl::AccessControl(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
AccessControl::~AccessControl() { detail::dispose(impl_); }

void AccessControl::Impl::notice_stored() {
  const stream::Catalog& catalog = service->catalog();
  if (catalog.value(stored::space, stored::decoy_key_name)) has_had_users = true;
  if (enforce_acls || has_had_acls) return;
  has_had_acls = catalog.value(stored::enforced_space, stored::enforced_acls_key) ||
                 std::ranges::any_of(catalog.values(stored::space), stored::is_acl_key,
                                     &stream::KeyValue::key);
}

void AccessControl::Impl::refresh() {
  // A node serves requests a moment before its revision tells that it is ready.
  const auto is_current = [this] {
    return revision == service->catalog().values_revision() &&
           !(awaits_node && is_node_ready(*service));
  };
  if (!replicated || is_current()) return;
  const std::lock_guard reloading(reload_mutex);
  if (is_current()) return;
  const std::uint64_t loading = service->catalog().values_revision();
  UserSet next_users{{}, users.decoy_key};
  AclSet next_acls;
  const auto loaded = load_all(*service, next_users, next_acls);
  notice_stored();
  if (!loaded) {
    next_users.users.clear();
    next_acls = {};
  }
  // A node without current data does not know that anyone was deleted.
  Accounts next_accounts = loaded ? accounts.updated(next_users, service->catalog()) : accounts;
  {
    const std::unique_lock lock(mutex);
    std::swap(users, next_users);
    std::swap(acls, next_acls);
    std::swap(accounts, next_accounts);
    unavailable = loaded ? std::nullopt : std::optional(loaded.error());
  }
  for (const auto& [name, old] : next_users.users) {
    const auto now = users.users.find(name);
    if (now == users.users.end() || now->second != old) passwords.invalidate(name);
  }
  awaits_node = !loaded && loaded.error() == stream::Errc::broker_not_available;
  revision = loading;
}

Result<void> AccessControl::Impl::check_current() {
  refresh();
  const std::shared_lock lock(mutex);
  return unavailable ? Result<void>(*unavailable) : Result<void>();
}

Result<void> AccessControl::Impl::remember_enforcement() {
  if (!enforces_acls() ||
      service->catalog().value(stored::enforced_space, stored::enforced_acls_key))
    return {};
  return store_values(*service, {{std::string(stored::enforced_acls_key), stored::acl_value()}},
                      stored::enforced_space);
}

void AccessControl::Impl::publish(const std::function<void()>& change) {
  if (replicated) return refresh();
  const std::unique_lock lock(mutex);
  change();
}

// ---- users -------------------------------------------------------------------------------------

Result<void> AccessControl::Impl::store_user(std::string_view user,
                                             std::vector<Credential> credentials) {
  const std::string name(user);
  std::shared_lock lock(mutex);
  if (users.users.size() >= users_max && !users.users.contains(name))
    return Error(Errc::invalid_argument, "there are already 100,000 users; delete some first");
  std::vector<stream::KeyValue> changes{{stored::user_key(name), std::nullopt}};
  if (!credentials.empty()) changes[0].value = stored::user_value(credentials);
  if (users.users.empty())
    changes.push_back(
        {std::string(stored::decoy_key_name), stored::decoy_key_value(users.decoy_key)});
  const bool deletes = credentials.empty();
  const bool creates = !deletes && !users.users.contains(name);
  lock.unlock();
  if (creates) VARVE_TRY(remember_enforcement());
  if (replicated && creates)
    VARVE_TRY(store_values(*service, {{name, Accounts::new_mark()}}, Accounts::mark_space));
  VARVE_TRY(store_values(*service, std::move(changes)));
  // If this fails, the mark stays until the next creation replaces it.
  if (replicated && deletes)
    static_cast<void>(store_values(*service, {{name}}, Accounts::mark_space));
  std::optional<std::string> session_key;
  if (!deletes && !credentials[0].session_key.empty())
    session_key = session_key_value(credentials[0]);
  publish([&] {
    if (deletes) {
      accounts.remove(name);
      users.users.erase(name);
    } else {
      has_had_users = true;
      accounts.add(name);
      users.users[name] = std::move(credentials);
    }
  });
  passwords.invalidate(name);
  for (const std::string_view space : {logout_space, session_key_space})
    if (deletes && service->catalog().value(space, name))
      static_cast<void>(store_values(*service, {{name}}, space));
  // If this fails, the next login to the console stores it.
  if (session_key)
    static_cast<void>(store_values(*service, {{name, session_key}}, session_key_space));
  return {};
}

Result<void> AccessControl::set_password(std::string_view user, std::string_view password) {
  VARVE_TRY_ASSIGN(Credential sha_256, make_credential(Mechanism::scram_sha_256, password));
  VARVE_TRY_ASSIGN(Credential sha_512, make_credential(Mechanism::scram_sha_512, password));
  return alter_user(user, std::array{std::move(sha_256), std::move(sha_512)});
}

Result<void> AccessControl::alter_user(std::string_view user, std::span<const Credential> set,
                                       std::span<const Mechanism> remove) {
  VARVE_TRY(validate_user_name(user));
  for (const Credential& credential : set) VARVE_TRY(validate(credential));
  const std::lock_guard changing(impl_->change_mutex);
  VARVE_TRY(impl_->check_current());
  VARVE_TRY(impl_->check_unconfigured(user));
  std::map<Mechanism, Credential> next;
  std::shared_lock lock(impl_->mutex);
  if (const auto found = impl_->users.users.find(user); found != impl_->users.users.end())
    for (const Credential& credential : found->second) next[credential.mechanism] = credential;
  lock.unlock();
  // No URL can name them. A stored user of such a name keeps working.
  if (next.empty() && (user == "." || user == ".."))
    return Error(Errc::invalid_argument, "'.' and '..' are not user names; choose another");
  for (const Mechanism mechanism : remove)
    if (next.erase(mechanism) == 0)
      return not_found("the user '" + std::string(user) + "' has no " +
                       std::string(to_text(mechanism)) + " credential");
  for (const Credential& credential : set) next[credential.mechanism] = credential;
  std::vector<Credential> credentials;
  credentials.reserve(next.size());
  for (auto& [mechanism, credential] : next) credentials.push_back(std::move(credential));
  return impl_->store_user(user, std::move(credentials));
}

Result<void> AccessControl::remove_user(std::string_view user) {
  const std::lock_guard changing(impl_->change_mutex);
  VARVE_TRY(impl_->check_current());
  VARVE_TRY(impl_->check_unconfigured(user));
  if (const std::shared_lock lock(impl_->mutex); !impl_->users.users.contains(user))
    return not_found("there is no user '" + std::string(user) + "'");
  return impl_->store_user(user, {});
}

std::vector<UserInfo> AccessControl::users() const {
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  std::vector<UserInfo> all;
  for (const auto& [name, credentials] : impl_->users.users) {
    UserInfo& info = all.emplace_back(UserInfo{name, {}});
    for (const Credential& one : credentials)
      info.credentials.push_back({one.mechanism, one.iterations});
  }
  return all;
}

bool AccessControl::requires_login() const {
  if (!impl_->has_had_users) impl_->refresh();
  return impl_->has_had_users;
}

void AccessControl::check_password(std::string_view user, std::string_view password,
                                   std::string_view host, std::function<void(PasswordCheck)> done) {
  impl_->refresh();
  impl_->passwords.check(user, password, host, std::move(done));
}

Principal AccessControl::principal_of(std::string user, std::string host) const {
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  const std::uint64_t account = impl_->accounts.number_of(user);
  return {Principal::Kind::user, std::move(user), std::move(host), account};
}

bool AccessControl::is_revoked(const Principal& principal) const {
  if (principal.account == 0) return false;
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  const std::uint64_t account = impl_->accounts.number_of(principal.name);
  if (principal.account == Accounts::of_token)
    return account != Accounts::unknown || impl_->configured.contains(principal.name) ||
           impl_->unavailable.has_value();
  return account == Accounts::unknown || account != principal.account;
}

// ---- ACLs --------------------------------------------------------------------------------------

Result<void> AccessControl::add_acls(std::span<const Acl> acls) {
  for (const Acl& acl : acls) VARVE_TRY(validate(acl));
  const std::lock_guard changing(impl_->change_mutex);
  VARVE_TRY(impl_->check_current());
  if (!impl_->enforce_acls && !impl_->enforces_acls())
    return Error(Errc::invalid_argument,
                 "there is no super user, so the first ACL would lock out every other client; set "
                 "auth.super_users, or auth.acls=false to store ACLs without enforcing them");
  VARVE_TRY(impl_->remember_enforcement());
  std::vector<stream::KeyValue> changes;
  std::shared_lock lock(impl_->mutex);
  for (const Acl& acl : acls)
    if (!impl_->acls.contains(acl)) changes.push_back({stored::acl_key(acl), stored::acl_value()});
  if (changes.empty()) return {};
  if (impl_->acls.size() + changes.size() > acls_max)
    return Error(Errc::invalid_argument, "there would be more than 100,000 ACLs; use prefixes");
  lock.unlock();
  VARVE_TRY(store_values(*impl_->service, std::move(changes)));
  impl_->publish([&] {
    for (const Acl& acl : acls) impl_->acls.insert(acl);
  });
  return {};
}

Result<std::vector<Acl>> AccessControl::remove_acls(const AclFilter& filter) {
  VARVE_TRY(validate(filter));
  const std::lock_guard changing(impl_->change_mutex);
  VARVE_TRY(impl_->check_current());
  std::vector<Acl> found = acls(filter);
  // Such a filter may still select an ACL that is stored already.
  if (const std::string why = why_unmatchable(filter); found.empty() && !why.empty())
    return Error(Errc::invalid_argument, "no ACL matches: " + why);
  if (!found.empty()) VARVE_TRY(impl_->remember_enforcement());
  // A large removal takes several writes. Denies go last, so that an interruption grants nothing.
  std::stable_partition(found.begin(), found.end(),
                        [](const Acl& acl) { return acl.permission == Permission::allow; });
  for (std::size_t first = 0, last = 0; first < found.size(); first = last) {
    std::vector<stream::KeyValue> changes;
    for (std::size_t bytes = 0; last < found.size() && bytes < removal_bytes_max; ++last) {
      changes.push_back({stored::acl_key(found[last]), std::nullopt});
      bytes += changes.back().key.size() + 32;
    }
    VARVE_TRY(store_values(*impl_->service, std::move(changes)));
    impl_->publish([&] {
      for (std::size_t i = first; i < last; ++i) impl_->acls.erase(found[i]);
    });
  }
  return found;
}

std::vector<Acl> AccessControl::acls(const AclFilter& filter) const {
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  return impl_->acls.select(filter);
}

bool AccessControl::enforces_acls() const { return impl_->enforces_acls(); }

std::string AccessControl::why_unenforced(const Acl& acl) const {
  if (const auto valid = validate(acl); !valid) return valid.error().context();
  const std::string user = acl.principal.substr(user_prefix.size());
  std::string why = why_doubtful_resource(acl);
  if (why.empty() && principal_of(user, "").account == Accounts::unknown) {
    why = why_doubtful_principal(user);
    // The name in a token or a certificate needs no user.
    if (why.empty() && user != "*" && user != "ANONYMOUS" && requires_login() &&
        !has_had_external_identities())
      why = "there is no user " + quoted_name(user) + "; create it, or check the spelling";
  }
  if (!enforces_acls()) return why + (why.empty() ? "" : ". ") + acls_are_off;
  if (acl.permission == Permission::deny && impl_->super_users.contains(user))
    return "a deny is not enforced for the super user " + acl.principal +
           "; change auth.super_users or auth.admin";
  return why;
}

std::string AccessControl::why_unrevoked(const AclFilter& filter,
                                         std::span<const Acl> removed) const {
  constexpr std::size_t examined_max = 1000;  // each may take a pass through all ACLs
  if (removed.empty())
    return "no ACL matches " + filter_text(filter) + "; compare it with the list of ACLs";
  for (const Acl& acl : removed.first(std::min(removed.size(), examined_max))) {
    if (acl.permission != Permission::allow || !validate(acl)) continue;
    if (!enforces_acls()) return acls_are_off;
    const Principal who{Principal::Kind::user, acl.principal.substr(user_prefix.size()), acl.host};
    if (impl_->is_exempt(who))
      return "the super user " + quoted_name(acl.principal) +
             " needs no ACL; change auth.super_users or auth.admin";
    for (const Operation operation : operations_on(acl.resource_type))
      if ((acl.operation == operation || acl.operation == Operation::all) &&
          allows(who, operation, acl.resource_type, acl.resource_name))
        return "another ACL still allows " + acl_name(operation) + " on the " +
               acl_name(acl.resource_type) + " " + quoted_name(acl.resource_name) + " for " +
               quoted_name(acl.principal) + "; delete that too, or add a deny";
  }
  return {};
}

bool AccessControl::allows(const Principal& principal, Operation operation, ResourceType type,
                           std::string_view name) const {
  if (is_revoked(principal)) return false;
  if (impl_->is_exempt(principal)) return true;
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  return impl_->acls.allows(principal, operation, type, name);
}

bool AccessControl::allows_any(const Principal& principal, Operation operation,
                               ResourceType type) const {
  if (is_revoked(principal)) return false;
  if (impl_->is_exempt(principal)) return true;
  impl_->refresh();
  const std::shared_lock lock(impl_->mutex);
  return impl_->acls.allows_any(principal, operation, type);
}

std::uint32_t AccessControl::allowed_operations(const Principal& principal, ResourceType type,
                                                std::string_view name) const {
  std::uint32_t bits = 0;
  for (const Operation operation : operations_on(type))
    if (allows(principal, operation, type, name)) bits |= 1U << static_cast<unsigned>(operation);
  return bits;
}

}  // namespace varve::inline v0::auth
