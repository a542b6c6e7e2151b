#include "security_settings.hpp"

#include <memory>

#include "auth/acl_rules.hpp"
#include "common/text_file.hpp"
#include "options/checks.hpp"
#include "server_log.hpp"

namespace varve::cli::serve {
namespace {

Result<std::vector<auth::Mechanism>> parse_mechanisms(const Value& value) {
  std::vector<auth::Mechanism> mechanisms;
  for (const std::string& name : items_of(value)) {
    const auto mechanism = auth::parse_mechanism(normalized(name));
    if (!mechanism)
      return bad_value(name, "is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER");
    if (std::ranges::count(mechanisms, *mechanism) == 0) mechanisms.push_back(*mechanism);
  }
  return mechanisms;
}

void audit_configured(Logger& logger, std::string_view action,
                      const std::vector<std::string>& users) {
  for (const std::string& user : users)
    report(logger, LogLevel::info, "audit",
           {{"action", action},
            {"resource", user},
            {"details", "SCRAM-SHA-256 SCRAM-SHA-512"},
            {"principal", "configuration"},
            {"host", ""},
            {"listener", ""},
            {"outcome", "done"}});
}

}  // namespace

void declare_listener_security(Settings& settings, const std::string& prefix,
                               auth::ListenerSecurity& listener, Tls& tls,
                               std::optional<std::vector<auth::Mechanism>>& mechanisms) {
  settings.add_bool(prefix + "insecure", listener.insecure)
      .add_flag("--insecure", "", "Allow listening off loopback without TLS and authentication");
  settings.add_path(prefix + "tls.certificate", tls.certificate)
      .add_flag("--tls-certificate", "FILE", "The server's certificate chain, in PEM format");
  settings.add_path(prefix + "tls.key", tls.key)
      .add_flag("--tls-key", "FILE", "The server's private key, in PEM format");
  settings.add_path(prefix + "tls.authority", tls.authority);
  settings.add_choice(prefix + "tls.client_certificates", listener.client_certificates,
                      {{"none", ClientCertificates::none},
                       {"optional", ClientCertificates::optional},
                       {"required", ClientCertificates::required}});
  settings.add_choice(prefix + "tls.certificate_name", listener.certificate_name,
                      {{"subject", auth::CertificateName::subject},
                       {"common_name", auth::CertificateName::common_name},
                       {"java_subject", auth::CertificateName::java_subject}});
  settings
      .add_choice(prefix + "tls.version_min", listener.tls_version_min,
                  {{"1.2", TlsVersion::tls1_2}, {"1.3", TlsVersion::tls1_3}})
      .field = "grpc.tls_version_min";

  const auto set_mechanisms = [&mechanisms](const Value& value) -> Result<void> {
    auto parsed = parse_mechanisms(value);
    if (!parsed) return parsed.error();
    mechanisms = *std::move(parsed);
    return {};
  };
  const auto get_mechanisms = [&mechanisms] {
    if (!mechanisms) return nlohmann::json();
    auto names = nlohmann::json::array();
    for (const auth::Mechanism one : *mechanisms) names.push_back(auth::to_text(one));
    return names;
  };
  settings.add({prefix + "auth.mechanisms", set_mechanisms, get_mechanisms, Setting::Shape::list});
}

Result<void> resolve_tls(auth::ListenerSecurity& listener, const Tls& tls) {
  listener.tls = tls.certificate.empty() ? std::nullopt : std::optional(tls);
  const bool asks_for_certificates = listener.client_certificates != ClientCertificates::none;
  return check_rules(
      {{tls.certificate.empty() == tls.key.empty(), "TLS needs both tls.certificate and tls.key"},
       {!asks_for_certificates || (listener.tls && !tls.authority.empty()),
        "tls.client_certificates needs tls.certificate, tls.key and tls.authority"},
       // Whoever names a CA expects that client certificates are checked.
       {asks_for_certificates || tls.authority.empty(),
        "tls.authority has no effect unless tls.client_certificates is 'required' or 'optional'"}});
}

void SecuritySettings::declare(Settings& settings) {
  declare_listener_security(settings, "", listener_, tls_, mechanisms_);
  settings.add_bool("auth.acls", acls_);
  declare_users(settings);
  oauth_.declare(settings);
}

// Any sign of it counts, so that an incomplete set-up is an error and not an open listener.
bool SecuritySettings::uses_oauth() const noexcept {
  return oauth_.is_used() ||
         (mechanisms_ && std::ranges::count(*mechanisms_, auth::Mechanism::oauth_bearer) > 0);
}

void SecuritySettings::declare_users(Settings& settings) {
  const auto secret = [] { return nlohmann::json(); };
  const auto set_admin_password = [this](const Value& value) -> Result<void> {
    if (value.text->empty()) return Error(Errc::invalid_argument, "the password is empty");
    admin_password_ = *value.text;
    return {};
  };
  const auto set_user = [this](const Value& value) {
    passwords_[value.name] = *value.text;
    return Result<void>();
  };
  settings.add_list("auth.super_users", super_users_);
  settings.add_text("auth.admin", admin_);
  settings.add({"auth.admin_password", set_admin_password, secret});
  settings.add_path("auth.admin_password_file", admin_password_file_)
      .add_flag("--admin-password-file", "FILE",
                "Create the super user 'admin' with the password in FILE, require logins and "
                "enforce ACLs");
  settings.add({"auth.users", set_user, secret, Setting::Shape::map});
}

// Before the administrator is added to the users.
Result<void> SecuritySettings::check_users(const Settings& settings) const {
  std::vector<std::pair<std::string, Result<void>>> checks;  // by key
  const bool has_admin = !admin_password_.empty();
  if (has_admin) {
    checks.emplace_back("auth.admin", auth::check_login(admin_, "any password"));
    checks.emplace_back(
        admin_password_file_.empty() ? "auth.admin_password" : "auth.admin_password_file",
        auth::check_login(admin_, admin_password_));
    checks.emplace_back("auth.admin", auth::check_super_user(admin_));
  }
  for (const auto& [user, password] : passwords_)
    if (!has_admin || user != admin_)
      checks.emplace_back("auth.users." + user, auth::check_login(user, password));
  for (const std::string& name : super_users_)
    checks.emplace_back("auth.super_users", auth::check_super_user(name));
  for (const auto& [key, checked] : checks)
    if (!checked)
      return Error(Errc::invalid_argument,
                   settings.describe(key) + ": " + checked.error().context());
  return {};
}

Result<void> SecuritySettings::resolve(const Settings& settings) {
  const auto invalid = [](std::string why) {
    return Error(Errc::invalid_argument, std::move(why));
  };
  if (auto resolved = resolve_tls(listener_, tls_); !resolved) return resolved;
  if (uses_oauth())
    if (auto checked = oauth_.check(settings); !checked) return checked;

  if (!admin_password_file_.empty()) {
    if (!admin_password_.empty())
      return invalid("set only one of auth.admin_password and auth.admin_password_file");
    const auto text = common::read_text_file(admin_password_file_);
    if (!text) return text.error();
    admin_password_ = text->substr(0, text->find_first_of("\r\n"));
    if (admin_password_.empty())
      return invalid(admin_password_file_.string() + ": the first line must hold the password");
  }
  if (auto checked = check_users(settings); !checked) return checked;
  if (!admin_password_.empty()) {
    passwords_[admin_] = admin_password_;
    super_users_.push_back(admin_);
  }
  // What stays unset is decided by what the broker has stored.
  if (!super_users_.empty()) acls_ = acls_.value_or(true);
  listener_.allow_anonymous = mechanisms_ && mechanisms_->empty();
  if (!mechanisms_ && (!passwords_.empty() || uses_oauth())) {
    mechanisms_.emplace();
    if (!passwords_.empty())
      mechanisms_ = {auth::Mechanism::scram_sha_256, auth::Mechanism::scram_sha_512,
                     auth::Mechanism::plain};
    if (uses_oauth()) mechanisms_->push_back(auth::Mechanism::oauth_bearer);
  }
  if (mechanisms_) listener_.mechanisms = *mechanisms_;
  return {};
}

Result<auth::ListenerSecurity> SecuritySettings::open(stream::Broker& broker,
                                                      const std::shared_ptr<Logger>& logger) const {
  auto opened = auth::AccessControl::open(broker, {acls_, super_users_, passwords_});
  if (!opened) return opened.error();
  auth::ListenerSecurity security = listener_;
  security.access = *std::move(opened);
  if (!uses_oauth()) return security;
  std::vector<auth::TokenOptions> issuers = oauth_.issuers();
  for (auth::TokenOptions& one : issuers) one.logger = logger;
  auto tokens = auth::TokenVerifier::open_all(std::move(issuers));
  if (!tokens) return tokens.error();
  security.tokens = *std::move(tokens);
  return security;
}

bool SecuritySettings::uses_external_identities() const {
  return uses_oauth() || listener_.client_certificates == ClientCertificates::required;
}

// Super users are not stored, so without them the administrator would be locked out. A directory may
// not record that its ACLs were enforced, so users alone are a reason for doubt too.
Result<void> SecuritySettings::check_stored(const auth::AccessControl& access) const {
  if (acls_) return {};
  if (access.enforces_acls())
    return Error(Errc::invalid_argument,
                 "this broker enforces ACLs, but no super user is configured; repeat "
                 "--admin-password-file or auth.super_users, or set auth.acls=false and "
                 "auth.mechanisms=[] to open it");
  if (!mechanisms_ && access.requires_login())
    return Error(Errc::invalid_argument,
                 "this broker has users, but no security setting is given; repeat "
                 "--admin-password-file or auth.users, or set auth.acls=false to let only its "
                 "stored users in");
  if (!mechanisms_ && !uses_external_identities() && access.has_had_external_identities())
    return Error(Errc::invalid_argument,
                 "this broker has required tokens or client certificates, but no security setting "
                 "is given; repeat those settings, or set auth.mechanisms=[] to open it");
  return {};
}

Result<void> SecuritySettings::initialize(auth::AccessControl& access, Logger& logger) const {
  if (auto checked = check_stored(access); !checked) return checked;
  // A full disk must not stop the start, and the next one tries again.
  if (uses_external_identities()) static_cast<void>(access.remember_external_identities());
  const auto changes = access.store_configuration();
  if (!changes) return changes.error();
  audit_configured(logger, "set_credential", changes->stored);
  audit_configured(logger, "delete_credential", changes->deleted);

  const auto warn = [&](std::string_view advice) {
    report(logger, LogLevel::warn, "security_warning", {{"advice", advice}});
  };
  for (const std::string& user : changes->outdated)
    warn("another node has stored a different password for '" + user +
         "', which stays; give all nodes the same one");
  const bool enforce = access.enforces_acls();
  const bool needs_login =
      !listener_.mechanisms.empty() || (!listener_.allow_anonymous && access.requires_login());
  if (needs_login && !uses_oauth() && access.users().empty()) {
    const std::string problem = "a login is required but no user exists; use --admin-password-file";
    // With these settings, another listener or node may still let somebody in.
    if (!mechanisms_ && listener_.client_certificates == ClientCertificates::none)
      return Error(Errc::invalid_argument,
                   problem + ", or set auth.mechanisms=[] to open the broker");
    warn(problem);
  }
  if (uses_oauth() && !enforce)
    warn("ACLs are not enforced, so every accepted token has full access; set auth.super_users");
  if (enforce && access.acls().empty() && super_users_.empty())
    warn("every request will be denied; set auth.super_users");
  for (const std::string& advice : auth::unmatchable_acl_warnings(access.acls())) warn(advice);
  if (listener_.insecure) warn("'insecure' is set, so TLS and authentication are not mandatory");
  return {};
}

}  // namespace varve::cli::serve
