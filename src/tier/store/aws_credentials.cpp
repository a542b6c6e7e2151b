#include "tier/store/aws_credentials.hpp"

#include <pugixml.hpp>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "common/text_file.hpp"
#include "tier/store/aws_endpoints.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

using Values = std::map<std::string, std::string>;

Error denied(std::string why) { return failure(std::errc::permission_denied, std::move(why)); }

Result<std::string> read_token(const std::string& path) {
  const auto text = common::read_text_file(path);
  if (!text) return denied(text.error().context());
  return std::string(trimmed(*text));
}

// `kind` is "profile " or "services ". A profile's header may omit it.
void read_section(const std::string& path, std::string_view kind, const std::string& wanted,
                  Values& values) {
  const std::string all = common::read_text_file(path).value_or("");
  bool inside = false;
  std::string parent;
  std::size_t nested_after = std::string_view::npos;  // the indentation of a key such as "s3 ="
  for (const std::string_view raw : split_at(all, '\n')) {
    const std::string_view line = trimmed(raw.substr(0, std::min(raw.find(" #"), raw.find(" ;"))));
    const std::size_t equals = line.find('=');
    if (line.starts_with('[')) {
      const std::string_view name = trimmed(line, "[] \t");
      inside = name.starts_with(kind) ? trimmed(name.substr(kind.size())) == wanted
                                      : kind == "profile " && name == wanted;
      nested_after = std::string_view::npos;
    } else if (inside && equals != std::string_view::npos && line[0] != '#' && line[0] != ';') {
      const std::size_t indent = raw.find_first_not_of(" \t");
      const std::string key = lower_case(trimmed(line.substr(0, equals)));
      const std::string_view value = trimmed(line.substr(equals + 1), " \t\"'");
      values[indent > nested_after ? parent + key : key] = value;
      if (indent > nested_after) continue;
      parent = key + ".";
      nested_after = value.empty() ? indent : std::string_view::npos;
    }
  }
}

Result<std::string> ask(HttpClient& client, const HttpRequest& request, std::string_view who,
                        const std::stop_token& stop) {
  auto response = client.send(request, stop);
  if (!response)
    return Error(response.error().code(), fmt::format("{}: {}", who, response.error().context()));
  if (response->ok()) return std::move(response->body);
  pugi::xml_document document;
  document.load_string(response->body.c_str());
  std::string code = document.child("ErrorResponse").child("Error").child_value("Code");
  if (code.size() > 64 || !has_only(code, "")) code.clear();
  // STS also calls a token invalid when it could not fetch the keys of its issuer in time.
  const bool temporary = response->is_temporary() || code == "Throttling" ||
                         code == "IDPCommunicationError" || code == "InvalidIdentityToken";
  return failure(
      temporary ? std::errc::resource_unavailable_try_again : std::errc::permission_denied,
      fmt::format(
          "{} returned HTTP {} {}{}", who, response->status, code,
          response->is_temporary() ? "" : "; check the role, its trust policy and the token"));
}

template <class Field>
Result<Credentials> temporary_keys(Field field, const char* token, std::string_view who) {
  Credentials keys{field("AccessKeyId"), field("SecretAccessKey"), field(token)};
  keys.expires = parse_utc(field("Expiration"));
  if (keys.id.empty() || keys.secret.empty())
    return denied(fmt::format("{} returned no keys; check its address", who));
  return keys;
}

Result<Credentials> keys_from_json(const std::string& body, std::string_view who) {
  // The size also bounds the nesting.
  const auto json = nlohmann::json::parse(body.size() <= 65536 ? body : "", nullptr, false);
  const auto field = [&](const char* name) {
    const auto found = json.find(name);
    return found != json.end() && found->is_string() ? found->get<std::string>() : std::string();
  };
  return temporary_keys(field, "Token", who);
}

Result<CredentialSource> web_identity(const StoreOptions& options, const std::string& token_file,
                                      const std::string& role) {
  if (role.empty())
    return denied("a web identity token file is set, but AWS_ROLE_ARN is not; set it");
  VARVE_TRY_ASSIGN(const Endpoint sts, sts_endpoint(options));
  const std::string session = setting(options, "", {"AWS_ROLE_SESSION_NAME"});
  const std::string form = fmt::format(
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={}&RoleSessionName={}",
      percent_encoded(role), percent_encoded(session.empty() ? "varve" : session));
  const auto client = std::make_shared<HttpClient>(options);
  return CredentialSource([=](const std::stop_token& stop) -> Result<Credentials> {
    VARVE_TRY_ASSIGN(const std::string token, read_token(token_file));  // it is rotated
    const std::string all = form + "&WebIdentityToken=" + percent_encoded(token);
    const Body body(bytes(all));
    const HttpRequest request{.method = "POST",
                              .url = sts.url() + "/",
                              .headers = {{"content-type", "application/x-www-form-urlencoded"}},
                              .body = &body,
                              .direct = sts.is_loopback()};
    VARVE_TRY_ASSIGN(const std::string response, ask(*client, request, "STS", stop));
    pugi::xml_document document;
    document.load_string(response.c_str());
    const auto keys =
        document.document_element().child("AssumeRoleWithWebIdentityResult").child("Credentials");
    return temporary_keys([&](const char* name) { return std::string(keys.child_value(name)); },
                          "SessionToken", "STS");
  });
}

Result<CredentialSource> container_role(const StoreOptions& options, const std::string& url) {
  VARVE_TRY_ASSIGN(const Endpoint agent, Endpoint::parse(url.substr(0, url.find('?')),
                                                         "AWS_CONTAINER_CREDENTIALS_FULL_URI"));
  const bool local = agent.is_loopback() || agent.host == "169.254.170.2" ||
                     agent.host == "169.254.170.23" || agent.host == "[fd00:ec2::23]";
  if (!local && !agent.is_tls()) {
    return Error(Errc::invalid_argument,
                 "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, loopback, or the address of "
                 "the ECS or EKS agent");
  }
  const std::string token_file = setting(options, "", {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"});
  const std::string token = setting(options, "", {"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
  const auto client = std::make_shared<HttpClient>(options);
  return CredentialSource([=](const std::stop_token& stop) -> Result<Credentials> {
    constexpr std::string_view who = "the container credentials endpoint";
    HttpRequest request{.url = url, .direct = local};
    if (!token.empty()) request.headers["authorization"] = token;
    if (!token_file.empty()) {
      VARVE_TRY_ASSIGN(request.headers["authorization"], read_token(token_file));
    }
    VARVE_TRY_ASSIGN(const std::string response, ask(*client, request, who, stop));
    return keys_from_json(response, who);
  });
}

// IMDSv2 only.
Result<CredentialSource> instance_role(const StoreOptions& options) {
  const std::string url = setting(options, "", {"AWS_EC2_METADATA_SERVICE_ENDPOINT"});
  VARVE_TRY_ASSIGN(const Endpoint service,
                   Endpoint::parse(url.empty() ? "http://169.254.169.254" : url,
                                   "AWS_EC2_METADATA_SERVICE_ENDPOINT"));
  const auto client = std::make_shared<HttpClient>(options);
  return CredentialSource([=](const std::stop_token& stop) -> Result<Credentials> {
    constexpr std::string_view who = "the instance metadata service";
    const Body nothing;
    const HttpRequest session{.method = "PUT",
                              .url = service.url() + "/latest/api/token",
                              .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "300"}},
                              .body = &nothing,
                              .direct = true};
    VARVE_TRY_ASSIGN(const std::string token, ask(*client, session, who, stop));
    HttpRequest request{.url = service.url() + "/latest/meta-data/iam/security-credentials/",
                        .headers = {{"x-aws-ec2-metadata-token", std::string(trimmed(token))}},
                        .direct = true};
    VARVE_TRY_ASSIGN(const std::string roles, ask(*client, request, who, stop));
    request.url += percent_encoded(trimmed(split_at(roles, '\n').front()), "+=,@");
    VARVE_TRY_ASSIGN(const std::string response, ask(*client, request, who, stop));
    return keys_from_json(response, who);
  });
}

// The files are read again when the service refuses the keys, so they can be rotated.
CredentialSource profile_keys(const AwsProfile& profile) {
  return [profile](const std::stop_token&) -> Result<Credentials> {
    Values values = profile.read();
    Credentials keys{values["aws_access_key_id"], values["aws_secret_access_key"],
                     values["aws_session_token"]};
    if (!keys.id.empty() && !keys.secret.empty()) return keys;
    return denied(fmt::format(
        "profile '{}' has no complete key; set aws_access_key_id and aws_secret_access_key",
        printable(profile.name())));
  };
}

}  // namespace

AwsProfile::AwsProfile(const StoreOptions& options)
    : name_(setting(options, "", {"AWS_PROFILE"})),
      config_file_(setting(options, "", {"AWS_CONFIG_FILE"})),
      credentials_file_(setting(options, "", {"AWS_SHARED_CREDENTIALS_FILE"})) {
  if (name_.empty()) name_ = "default";
  const std::string home = options.variable("HOME");
  if (home.empty()) return;
  if (config_file_.empty()) config_file_ = "~/.aws/config";
  if (credentials_file_.empty()) credentials_file_ = "~/.aws/credentials";
  for (std::string* file : {&config_file_, &credentials_file_})
    if (file->starts_with("~/")) file->replace(0, 1, home);
}

Result<void> AwsProfile::check_encoding() const {
  for (const std::string& file : {config_file_, credentials_file_})
    if (std::string bytes; common::read_file(file, bytes)) VARVE_TRY(common::as_text(bytes, file));
  return {};
}

std::map<std::string, std::string> AwsProfile::read() const {
  Values values;
  read_section(config_file_, "profile ", name_, values);
  read_section(credentials_file_, "profile ", name_, values);
  return values;
}

std::map<std::string, std::string> AwsProfile::read_services(const std::string& section) const {
  Values values;
  read_section(config_file_, "services ", section, values);
  return values;
}

Result<CredentialSource> find_aws_credentials(const StoreOptions& options, bool keys_only) {
  const auto variable = [&](const char* name) { return setting(options, "", {name}); };
  const Credentials keys{variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY"),
                         variable("AWS_SESSION_TOKEN")};
  if (keys.id.empty() != keys.secret.empty())
    return denied("half a key; set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither");
  if (!keys.id.empty())
    return CredentialSource([keys](const std::stop_token&) { return Result<Credentials>(keys); });

  const std::string token_file = variable("AWS_WEB_IDENTITY_TOKEN_FILE");
  if (!keys_only && !token_file.empty())
    return web_identity(options, token_file, variable("AWS_ROLE_ARN"));
  const AwsProfile profile(options);
  Values values = profile.read();
  if (!keys_only && values.contains("web_identity_token_file"))
    return web_identity(options, values["web_identity_token_file"], values["role_arn"]);
  if (values.contains("aws_access_key_id") && !values.contains("role_arn"))
    return profile_keys(profile);
  // Going on to another source would silently act as somebody else.
  for (const char* other : {"role_arn", "sso_session", "sso_start_url", "credential_process"}) {
    if (!values.contains(other)) continue;
    return denied(
        fmt::format("profile '{}' uses {}, which varve does not support; set the "
                    "variables that 'aws configure export-credentials' prints",
                    printable(profile.name()), other));
  }
  if (profile.name() != "default" && values.empty())
    return denied(
        fmt::format("there is no profile '{}'; check AWS_PROFILE", printable(profile.name())));
  if (keys_only)
    return denied("no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to an HMAC key");

  if (const std::string path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); !path.empty())
    return container_role(options, "http://169.254.170.2/" + path.substr(path[0] == '/' ? 1 : 0));
  if (const std::string url = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI"); !url.empty())
    return container_role(options, url);
  if (options.instance_metadata && lower_case(variable("AWS_EC2_METADATA_DISABLED")) != "true")
    return instance_role(options);
  return denied(
      "no credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, configure a profile, or on "
      "EC2 enable instance metadata");
}

}  // namespace varve::inline v0::tier
