#include "oauth_settings.hpp"

namespace varve::cli::serve {
namespace {

constexpr std::string_view named_issuers_prefix = "auth.oauth.issuers.";

void declare_issuer(Settings& settings, const std::string& prefix, auth::TokenOptions& options) {
  settings.add_text(prefix + "jwks_url", options.jwks_url);
  settings.add_path(prefix + "jwks_file", options.jwks_file);
  settings.add_text(prefix + "issuer", options.issuer);
  settings.add_list(prefix + "audiences", options.audiences);
  settings.add_text(prefix + "principal_claim", options.principal_claim);
  settings.add_duration(prefix + "clock_skew", options.clock_skew, {});
  settings.add_duration(prefix + "refresh_interval", options.refresh_interval);
  settings.add_duration(prefix + "refresh_interval_min", options.refresh_interval_min);
  settings.add_path(prefix + "authority", options.authority);
  settings.add_bool(prefix + "insecure", options.insecure);
  settings.add_path(prefix + "jwks_token_file", options.jwks_token_file);
  settings.add_text(prefix + "principal_prefix", options.principal_prefix);
  settings.add_bool(prefix + "accept_bound_tokens", options.accept_bound_tokens);
  settings.add_bool(prefix + "share_principals", options.share_principals);
  const auto set_claim = [&options](const Value& value) {
    options.required_claims[value.name] = items_of(value);
    return Result<void>();
  };
  const auto get_claims = [&options] { return nlohmann::json(options.required_claims); };
  settings.add({prefix + "required_claims", set_claim, get_claims, Setting::Shape::map})
      .has_list_entries = true;
}

}  // namespace

void OAuthSettings::declare(Settings& settings) {
  declare_issuer(settings, "auth.oauth.", main_);
  settings
      .add({"auth.oauth.issuers", [this](const Value& value) { return set_named(value); },
            [this] { return printed(); }, Setting::Shape::map})
      .has_list_entries = true;
}

// Any sign of it counts. A rule here must not seem to apply to the named issuers.
bool OAuthSettings::has_main() const noexcept {
  return !main_.jwks_url.empty() || !main_.jwks_file.empty() || !main_.issuer.empty() ||
         !main_.audiences.empty() || !main_.required_claims.empty() ||
         !main_.principal_prefix.empty() || !main_.jwks_token_file.empty() ||
         main_.accept_bound_tokens || main_.share_principals;
}

// A variable has '_' for each '.'.
Result<void> OAuthSettings::set_named(const Value& value) {
  constexpr std::string_view claims_in_variable = "required_claims_";
  const std::size_t end = value.name.find_first_of("._");
  const std::string name = normalized(value.name.substr(0, end));
  const bool splits_name = end != value.name.find('.') && value.name.find('.') != std::string::npos;
  if (end == std::string::npos || splits_name || name.empty() ||
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    return Error(
        Errc::invalid_argument,
        "expected auth.oauth.issuers.NAME.KEY, where NAME has letters, digits and hyphens");
  std::string field = value.name.substr(end + 1);
  if (field.starts_with(claims_in_variable)) field[claims_in_variable.size() - 1] = '.';
  const std::string prefix = std::string(named_issuers_prefix) + name + ".";
  Named& named = named_[prefix];
  if (named.table.all().empty()) declare_issuer(named.table, prefix, named.options);
  auto applied = named.table.apply(prefix + field, value);
  if (applied) return applied;
  std::string why = applied.error().context();
  const std::string key = prefix + field + ": ";  // which the caller adds
  if (why.starts_with(key)) why.erase(0, key.size());
  return Error(Errc::invalid_argument, std::move(why));
}

nlohmann::json OAuthSettings::printed() const {
  auto all = nlohmann::json::object();
  for (const auto& [prefix, named] : named_)
    for (const Setting& setting : named.table.all())
      if (auto value = setting.get(); !value.empty())
        all[setting.key.substr(named_issuers_prefix.size())] = std::move(value);
  return all;
}

Result<void> OAuthSettings::check(const Settings& settings) const {
  const auth::TokenOptions unset;
  if (!has_main() && !named_.empty() &&
      (main_.principal_claim != unset.principal_claim || !main_.authority.empty() ||
       main_.clock_skew != unset.clock_skew || main_.refresh_interval != unset.refresh_interval ||
       main_.refresh_interval_min != unset.refresh_interval_min))
    return Error(Errc::invalid_argument,
                 "auth.oauth has settings but no issuer, and named issuers inherit none; move "
                 "them to auth.oauth.issuers.NAME");
  if (has_main() || named_.empty())
    if (auto checked = settings.explain("auth.oauth.", main_.check()); !checked) return checked;
  for (const auto& [prefix, named] : named_)
    if (auto checked = named.table.explain(prefix, named.options.check()); !checked) return checked;
  return auth::TokenVerifier::check_issuers(issuers());
}

std::vector<auth::TokenOptions> OAuthSettings::issuers() const {
  std::vector<auth::TokenOptions> all;
  if (has_main()) all.push_back(main_);
  for (const auto& [prefix, named] : named_) all.push_back(named.options);
  return all;
}

}  // namespace varve::cli::serve
