#include "auth/jwt.hpp"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "auth/user_set.hpp"
#include "common/base64.hpp"

namespace varve::inline v0::auth {
namespace {

// Never copy one: that recurses as deeply as the input is nested.
using Json = nlohmann::json;

constexpr std::size_t web_keys_max = 256;

std::optional<std::string> from_base64_url(std::string_view encoded) {
  std::string standard(encoded);
  std::ranges::replace(standard, '-', '+');
  std::ranges::replace(standard, '_', '/');
  standard.append((4 - standard.size() % 4) % 4, '=');
  return common::from_canonical_base64(standard);
}

// Empty unless the member is a string.
std::string text_member(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

// RFC 9864 has given EdDSA a second name. An issuer may use one in its keys and one in its tokens.
std::string algorithm_of(const Json& object) {
  const std::string name = text_member(object, "alg");
  return name == "Ed25519" ? "EdDSA" : name;
}

std::optional<double> number_member(const Json& object, const std::string& name) {
  const auto found = object.find(name);
  if (found == object.end() || !found->is_number()) return std::nullopt;
  return found->get<double>();
}

// Whether the member is that string, or an array with it.
bool member_has(const Json& object, const std::string& name, const std::string& wanted) {
  const auto is_wanted = [&](const Json& one) {
    return one.is_string() && one.get_ref<const std::string&>() == wanted;
  };
  const auto found = object.find(name);
  if (found == object.end()) return false;
  return found->is_array() ? std::any_of(found->begin(), found->end(), is_wanted)
                           : is_wanted(*found);
}

// Names may have dots of their own, as in "kubernetes.io.namespace".
const Json* find_claim(const Json& object, const std::string& path) {
  if (const auto found = object.find(path); found != object.end()) return &*found;
  for (auto dot = path.find('.'); dot != std::string::npos; dot = path.find('.', dot + 1))
    if (const auto outer = object.find(path.substr(0, dot)); outer != object.end())
      if (const Json* const inner = find_claim(*outer, path.substr(dot + 1))) return inner;
  return nullptr;
}

bool has_claim(const Json& claims, const std::string& name,
               const std::vector<std::string>& values) {
  const auto is_listed = [&](const Json& one) {
    if (one.is_structured() || one.is_null()) return false;
    const std::string text = one.is_string() ? one.get<std::string>() : one.dump();
    return std::ranges::any_of(values, [&](const std::string& value) {
      if (name != "scope" && name != "scp") return text == value;
      return (" " + text + " ").find(" " + value + " ") != std::string::npos;
    });
  };
  const Json* const claim = find_claim(claims, name);
  if (claim == nullptr) return false;
  return claim->is_array() ? std::any_of(claim->begin(), claim->end(), is_listed)
                           : is_listed(*claim);
}

// Issuers have many names for an access token, so this knows the other kinds. `type` is the
// header's media type, or the claim `token_use` (Cognito) or `typ` (Keycloak).
bool is_other_token_type(std::string type) {
  for (char& c : type)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  if (type.starts_with("application/")) type.erase(0, type.find('/') + 1);
  constexpr std::string_view others[] = {"id",           "refresh",    "offline",      "logout",
                                         "id_token+jwt", "logout+jwt", "secevent+jwt", "dpop+jwt"};
  return std::ranges::count(others, type) > 0;
}

// The same keys sign tokens for other purposes. Empty if this one is meant for the broker.
std::string why_not_for_broker(const Json& claims, const TokenOptions& options) {
  const bool is_named = has_claim(claims, "aud", options.audiences);
  if (!is_named && std::ranges::count(options.audiences, "*") == 0)
    return "the token's audience (aud) does not name this broker";
  for (const auto& [name, values] : options.required_claims)
    if (!has_claim(claims, name, values))
      return "the token's claim '" + name + "' has none of the values in required_claims";
  for (const std::string name : {"token_use", "typ"})
    if (!options.required_claims.contains(name) && is_other_token_type(text_member(claims, name)))
      return "the token's claim '" + name + "' marks another kind of token; send an access token";
  // Some issuers put these hashes in access tokens too.
  if (!is_named && (claims.contains("at_hash") || claims.contains("c_hash")))
    return "the token is an ID token for another audience; send an access token";
  if (const Json* const events = find_claim(claims, "events"); events && events->is_object())
    return "the token reports a logout or another event; send an access token";
  if (claims.contains("cnf") && !options.accept_bound_tokens)
    return "the token is bound to a certificate or key (cnf), which this broker does not verify; "
           "send a bearer token, or set accept_bound_tokens";
  return {};
}

std::optional<SigningKey> to_signing_key(const Json& key) {
  if (key.contains("use") && !member_has(key, "use", "sig")) return std::nullopt;
  if (key.contains("key_ops") && !member_has(key, "key_ops", "verify")) return std::nullopt;
  const auto raw = [&](const char* name) {
    return from_base64_url(text_member(key, name)).value_or("");
  };
  const std::string type = text_member(key, "kty");
  const std::string curve = text_member(key, "crv");
  if (type == "RSA") return SigningKey::rsa(raw("n"), raw("e"));
  if (type == "EC") return SigningKey::elliptic(curve, raw("x"), raw("y"));
  if (type == "OKP" && curve == "Ed25519") return SigningKey::ed25519(raw("x"));
  return std::nullopt;
}

}  // namespace

Result<WebKeys> parse_web_keys(std::string_view document) {
  const Json set = Json::parse(document, nullptr, false);
  const auto listed = set.find("keys");
  if (listed == set.end() || !listed->is_array() || listed->size() > web_keys_max)
    return Error(Errc::invalid_argument,
                 "expected a JSON object with an array 'keys' of at most 256 entries");
  WebKeys keys;
  for (const Json& one : *listed)
    if (auto key = to_signing_key(one))
      keys.push_back({*std::move(key), text_member(one, "kid"), algorithm_of(one)});
  return keys;
}

Result<WebToken> parse_web_token(std::string_view token) {
  const auto malformed = [] {
    return Error(Errc::invalid_argument, "the token is not a signed JWT");
  };
  if (std::ranges::count(token, '.') != 2) return malformed();
  const std::size_t first = token.find('.');
  const std::size_t last = token.rfind('.');
  const auto header_text = from_base64_url(token.substr(0, first));
  auto claims = from_base64_url(token.substr(first + 1, last - first - 1));
  auto signature = from_base64_url(token.substr(last + 1));
  if (!header_text || !claims || !signature) return malformed();
  const Json header = Json::parse(std::string_view(*header_text), nullptr, false);
  if (!header.is_object()) return malformed();
  if (header.contains("crit"))
    return Error(Errc::invalid_argument, "the token has a critical extension; none is supported");
  if (is_other_token_type(text_member(header, "typ")))
    return Error(Errc::invalid_argument,
                 "the token's header (typ) marks another kind of token; send an access token");
  std::string algorithm = algorithm_of(header);
  if (!is_signature_algorithm(algorithm))
    return Error(Errc::invalid_argument, "the token's algorithm must be RSA, ECDSA or EdDSA");
  return WebToken{std::move(algorithm), text_member(header, "kid"),
                  std::string(token.substr(0, last)), *std::move(signature), *std::move(claims)};
}

std::string claimed_issuer(const WebToken& token) {
  return text_member(Json::parse(std::string_view(token.claims), nullptr, false), "iss");
}

bool is_signed_by(const WebToken& token, const WebKeys& keys) {
  return std::ranges::any_of(keys, [&](const WebKey& one) {
    return (token.key_id.empty() || one.id.empty() || token.key_id == one.id) &&
           (one.algorithm.empty() || one.algorithm == token.algorithm) &&
           one.key.verifies(token.algorithm, token.signed_text, token.signature);
  });
}

TokenCheck check_claims(std::string_view claims, const TokenOptions& options,
                        std::chrono::system_clock::time_point now) {
  using Seconds = std::chrono::duration<double>;
  constexpr Seconds lifetime_max = std::chrono::days(3650);
  const Json all = Json::parse(claims, nullptr, false);
  if (text_member(all, "iss") != options.issuer)
    return {.error = "the token's issuer (iss) is not " + options.issuer};
  if (std::string why = why_not_for_broker(all, options); !why.empty())
    return {.error = std::move(why)};

  const Seconds time = now.time_since_epoch();
  const Seconds skew = options.clock_skew;
  const auto expiry = number_member(all, "exp");
  if (!expiry) return {.error = "the token has no expiry time (exp)"};
  const Seconds lifetime = std::min(Seconds(*expiry) + skew - time, lifetime_max);
  if (lifetime.count() <= 0) return {.error = "the token has expired"};
  const auto start = number_member(all, "nbf");
  if (start ? Seconds(*start) - skew > time : all.contains("nbf"))
    return {.error = "the token is not valid yet (nbf); check the clocks"};

  std::string user = options.principal_prefix + text_member(all, options.principal_claim);
  if (user == options.principal_prefix || !validate_user_name(user))
    return {.error =
                "the token's claim '" + options.principal_claim + "' is not a valid user name"};
  return {TokenCheck::Status::accepted, std::move(user),
          std::chrono::ceil<std::chrono::milliseconds>(lifetime)};
}

}  // namespace varve::inline v0::auth
