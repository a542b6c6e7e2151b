// Session tokens: what a browser presents in place of a password.
//
//   2.EXPIRY.USER.PROOF    the version, seconds since 1970, and two values in base64
//
// PROOF is a signature by a key that follows from the password. The broker stores only the public
// key, so its data verifies a token on every node but cannot make one, and a token holds no secret
// that outlives it. docs/internals/stream-format.md has the details.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "stream/api/catalog.hpp"
#include "varve/auth/access_control.hpp"

namespace varve::inline v0::auth {

// Has a random mark under the name of each user who has logged out.
inline constexpr std::string_view logout_space = "logouts";

// Has the public key of each user.
inline constexpr std::string_view session_key_space = "session-keys";
std::string session_key_value(const Credential& credential);

struct NewSession {
  stream::KeyValue key{};
  std::string token{};        // valid wherever `key` is stored
  std::string local_token{};  // valid in this process only
};

// Hashes the password, which takes milliseconds. Returns nothing if it is wrong.
VARVE_EXPORT std::optional<NewSession> make_session(const stream::Catalog& catalog,
                                                    const std::string& user,
                                                    std::string_view password,
                                                    std::chrono::sys_seconds expiry);

// Reports the token for the browser. Stores the key if the password was stored without one. If that
// fails it reports the local token, so a login needs neither a majority nor disk space.
VARVE_EXPORT void issue_session_token(stream::Catalog& catalog, const NewSession& session,
                                      stream::Done<std::string> done);

// The parts of a token, none of which can be trusted yet.
struct SessionToken {
  std::string_view claims{};  // the text before the proof
  std::int64_t expiry = 0;
  std::string user{};
  std::string proof{};
};
VARVE_EXPORT std::optional<SessionToken> parse_session_token(std::string_view token);

// Returns the token's user, without a host. Returns nothing after the expiry, a logout, a new
// password or the user's deletion. Uses memory only.
VARVE_EXPORT std::optional<Principal> verify_session_token(const stream::Catalog& catalog,
                                                           const AccessControl& access,
                                                           std::string_view token,
                                                           std::chrono::sys_seconds now);

// Invalidates all tokens of the user. Fails at once if the cluster has no controller.
VARVE_EXPORT void revoke_session_tokens(stream::Catalog& catalog, const std::string& user,
                                        stream::Done<stream::Status> done);

}  // namespace varve::inline v0::auth
