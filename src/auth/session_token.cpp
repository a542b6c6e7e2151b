#include "auth/session_token.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "auth/accounts.hpp"
#include "auth/crypto.hpp"
#include "auth/session_signer.hpp"
#include "auth/signing_key.hpp"
#include "auth/stored_format.hpp"
#include "common/base64.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::string_view session_version = "2.";

// The secret is never stored. It is an array so that it outlives a server in a global.
std::string local_session_proof(std::string_view message) {
  static const auto secret = [] {
    std::optional<std::array<char, 32>> bytes;
    if (const std::string drawn = random_bytes(32); !drawn.empty())
      std::ranges::copy(drawn, bytes.emplace().begin());
    return bytes;
  }();
  return secret ? hmac(Mechanism::scram_sha_256, {secret->data(), secret->size()}, message) : "";
}

// It ties a key to one password, because a stored key may be older than the credential.
std::string session_key_header(const Credential& credential) {
  constexpr char key_version = 1;
  return key_version + digest(Mechanism::scram_sha_256, credential.stored_key);
}

// The stored values that one user's tokens depend on.
class SessionKeys {
 public:
  SessionKeys(const stream::Catalog& catalog, const std::string& user)
      : logout_mark_(catalog.value(logout_space, user).value_or("")),
        key_value_(catalog.value(session_key_space, user).value_or("")) {
    UserSet users;
    AclSet unused;
    // A user that is missing or unreadable gets a decoy, which nothing matches.
    for (const std::string& key : {std::string(stored::decoy_key_name), stored::user_key(user)})
      if (const auto value = catalog.value(stored::space, key))
        static_cast<void>(stored::load(key, *value, users, unused));
    credential_ = users.credential_for(user, Mechanism::plain);
    broker_key_ = std::move(users.decoy_key);
  }

  std::optional<NewSession> sign(const std::string& user, std::string_view password,
                                 const std::string& claims) const {
    std::string salted =
        salt_password(credential_.mechanism, password, credential_.salt, credential_.iterations);
    const bool is_right = is_client_key(hmac(credential_.mechanism, salted, "Client Key"));
    const SessionSigner signer(salted);
    wipe(salted);
    const std::string message = message_of(claims);
    if (!is_right || message.empty()) return std::nullopt;
    const std::string signature = signer.sign(message);
    const std::string local_token = claims + "." + common::to_base64(local_session_proof(message));
    return NewSession{{user, session_key_header(credential_) + signer.public_key()},
                      signature.empty() ? local_token : claims + "." + common::to_base64(signature),
                      local_token};
  }

  bool verifies(const SessionToken& token) const {
    const std::string message = message_of(token.claims);
    return equal_secrets(token.proof, local_session_proof(message)) ||
           is_signature(token.proof, message);
  }

 private:
  // The broker's key keeps the holder of a token from testing guesses of the password.
  std::string message_of(std::string_view claims) const {
    return hmac(credential_.mechanism, credential_.stored_key + broker_key_,
                std::string(claims) + "." + logout_mark_);
  }

  bool is_client_key(std::string key) const {
    const bool matches =
        !key.empty() && equal_secrets(digest(credential_.mechanism, key), credential_.stored_key);
    wipe(key);
    return matches;
  }

  bool is_signature(std::string_view proof, std::string_view message) const {
    const std::string header = session_key_header(credential_);
    const bool has_key = key_value_.starts_with(header);
    // The curve's base point stands in, so that the time does not show whether the user exists.
    const auto key = SigningKey::ed25519(has_key ? key_value_.substr(header.size())
                                                 : '\x58' + std::string(31, '\x66'));
    return key && key->verifies("EdDSA", message, proof) && has_key;
  }

  std::string logout_mark_;
  std::string key_value_;
  Credential credential_;
  std::string broker_key_;
};

}  // namespace

std::string session_key_value(const Credential& credential) {
  return session_key_header(credential) + credential.session_key;
}

std::optional<NewSession> make_session(const stream::Catalog& catalog, const std::string& user,
                                       std::string_view password, std::chrono::sys_seconds expiry) {
  const std::string claims = std::string(session_version) +
                             std::to_string(expiry.time_since_epoch().count()) + "." +
                             common::to_base64(user);
  return SessionKeys(catalog, user).sign(user, password, claims);
}

void issue_session_token(stream::Catalog& catalog, const NewSession& session,
                         stream::Done<std::string> done) {
  if (catalog.value(session_key_space, session.key.key) == session.key.value)
    return done(session.token);
  if (const auto view = catalog.cluster(); view && view->controller < 0)
    return done(session.local_token);
  catalog.write_values(std::string(session_key_space), {session.key},
                       [session, done = std::move(done)](const stream::Status& status) {
                         done(status.ok() ? session.token : session.local_token);
                       });
}

std::optional<SessionToken> parse_session_token(std::string_view token) {
  const std::string_view claims = token.substr(0, token.rfind('.'));
  if (!claims.starts_with(session_version)) return std::nullopt;
  std::int64_t expiry = 0;  // stays 0 unless there is a number
  std::from_chars(claims.data() + session_version.size(), claims.data() + claims.size(), expiry);
  auto user = common::from_canonical_base64(claims.substr(claims.rfind('.') + 1));
  auto proof = common::from_canonical_base64(token.substr(claims.size() + 1));
  if (!user || !proof || !validate_user_name(*user)) return std::nullopt;
  return SessionToken{claims, expiry, *std::move(user), *std::move(proof)};
}

std::optional<Principal> verify_session_token(const stream::Catalog& catalog,
                                              const AccessControl& access, std::string_view token,
                                              std::chrono::sys_seconds now) {
  const auto parts = parse_session_token(token);
  if (!parts || parts->expiry <= now.time_since_epoch().count()) return std::nullopt;
  Principal principal = access.principal_of(parts->user, "");  // first, so no deletion is missed
  const bool proven = SessionKeys(catalog, parts->user).verifies(*parts);
  if (!proven || access.is_revoked(principal)) return std::nullopt;
  return principal;
}

void revoke_session_tokens(stream::Catalog& catalog, const std::string& user,
                           stream::Done<stream::Status> done) {
  const stream::ClusterViewPtr view = catalog.cluster();
  if (view && view->controller < 0)
    return done({stream::Errc::not_controller, "the cluster has no controller"});
  catalog.write_values(std::string(logout_space), {{user, Accounts::new_mark()}}, std::move(done));
}

}  // namespace varve::inline v0::auth
