#include "security_settings.hpp"

#include <future>
#include <memory>

#include "config_file.hpp"
#include "options/checks.hpp"
#include "server_log.hpp"

namespace varve::cli::serve {
namespace {

Result<std::vector<auth::Mechanism>> parse_mechanisms(const Value& value) {
  std::vector<auth::Mechanism> mechanisms;
  for (const std::string& name : items_of(value)) {
    const auto mechanism = auth::parse_mechanism(normalized(name));
    if (!mechanism) return bad_value(name, "is not PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512");
    if (std::ranges::count(mechanisms, *mechanism) == 0) mechanisms.push_back(*mechanism);
  }
  return mechanisms;
}

// An unchanged password is not written again, so the server also starts on a full disk.
Result<void> ensure_password(auth::AccessControl& access, const std::string& user,
                             const std::string& password) {
  const auto checked = std::make_shared<std::promise<auth::PasswordCheck>>();
  auto check = checked->get_future();
  access.check_password(user, password, "",
                        [checked](auth::PasswordCheck result) { checked->set_value(result); });
  if (check.get() == auth::PasswordCheck::accepted) return {};
  const Result<void> stored = access.set_password(user, password);
  if (stored) return {};
  return Error(stored.error().code(), "user '" + user + "': " + stored.error().context());
}

}  // namespace

void SecuritySettings::declare(Settings& settings) {
  settings.add_bool("insecure", listener_.insecure)
      .add_flag("--insecure", "", "Allow listening off loopback without TLS and authentication");
  settings.add_path("tls.certificate", tls_.certificate)
      .add_flag("--tls-certificate", "FILE", "The server's certificate chain, in PEM format");
  settings.add_path("tls.key", tls_.key)
      .add_flag("--tls-key", "FILE", "The server's private key, in PEM format");
  settings.add_path("tls.authority", tls_.authority);
  settings.add_choice("tls.client_certificates", listener_.client_certificates,
                      {{"none", ClientCertificates::none},
                       {"optional", ClientCertificates::optional},
                       {"required", ClientCertificates::required}});
  settings.add_choice("tls.certificate_name", listener_.certificate_name,
                      {{"subject", auth::CertificateName::subject},
                       {"common_name", auth::CertificateName::common_name}});
  settings
      .add_choice("tls.version_min", listener_.tls_version_min,
                  {{"1.2", TlsVersion::tls1_2}, {"1.3", TlsVersion::tls1_3}})
      .field = "grpc.tls_version_min";

  const auto set_mechanisms = [this](const Value& value) -> Result<void> {
    auto parsed = parse_mechanisms(value);
    if (!parsed) return parsed.error();
    mechanisms_ = *std::move(parsed);
    return {};
  };
  const auto get_mechanisms = [this] {
    if (!mechanisms_) return nlohmann::json();
    auto names = nlohmann::json::array();
    for (const auth::Mechanism one : *mechanisms_) names.push_back(auth::to_text(one));
    return names;
  };
  settings.add({"auth.mechanisms", set_mechanisms, get_mechanisms, Setting::Shape::list});
  settings.add_bool("auth.acls", acls_);
  declare_users(settings);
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
  if (tls_.certificate.empty() != tls_.key.empty())
    return invalid("TLS needs both tls.certificate and tls.key");
  if (!tls_.certificate.empty()) listener_.tls = tls_;
  const bool asks_for_certificates = listener_.client_certificates != ClientCertificates::none;
  if (asks_for_certificates && (!listener_.tls || tls_.authority.empty()))
    return invalid("tls.client_certificates needs tls.certificate, tls.key and tls.authority");
  // Whoever names a CA expects that client certificates are checked.
  if (!asks_for_certificates && !tls_.authority.empty())
    return invalid(
        "tls.authority has no effect unless tls.client_certificates is 'required' or "
        "'optional'");

  if (!admin_password_file_.empty()) {
    if (!admin_password_.empty())
      return invalid("set only one of auth.admin_password and auth.admin_password_file");
    const auto text = read_text_file(admin_password_file_);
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
  acls_ = acls_.value_or(!super_users_.empty());
  if (!mechanisms_) {
    mechanisms_.emplace();
    if (!passwords_.empty())
      mechanisms_ = {auth::Mechanism::scram_sha_256, auth::Mechanism::scram_sha_512,
                     auth::Mechanism::plain};
  }
  listener_.mechanisms = *mechanisms_;
  return {};
}

Result<auth::ListenerSecurity> SecuritySettings::open(stream::Broker& broker) const {
  auto opened = auth::AccessControl::open(broker, {acls_.value_or(false), super_users_});
  if (!opened) return opened.error();
  auth::ListenerSecurity security = listener_;
  security.access = *std::move(opened);
  return security;
}

Result<void> SecuritySettings::initialize(auth::AccessControl& access, Logger& logger) const {
  const bool enforce = acls_.value_or(false);
  for (const auto& [user, password] : passwords_)
    if (auto stored = ensure_password(access, user, password); !stored) return stored.error();

  const auto warn = [&](std::string_view advice) {
    report(logger, LogLevel::warn, "security_warning", {{"advice", advice}});
  };
  const bool has_users = !access.users().empty();
  const bool has_acls = !access.acls().empty();
  if (has_users && listener_.mechanisms.empty())
    warn("users exist but no login is required; set auth.mechanisms");
  if (!has_users && !listener_.mechanisms.empty())
    warn("a login is required but no user exists; use --admin-password-file");
  if (has_acls && !enforce) warn("ACLs exist but are not enforced; set auth.acls");
  if (enforce && !has_acls && super_users_.empty())
    warn("every request will be denied; set auth.super_users");
  if (listener_.insecure) warn("'insecure' is set, so TLS and authentication are not mandatory");
  return {};
}

}  // namespace varve::cli::serve
