// The cookie that holds a browser's session token.
//
// A page cannot make a browser drop a password that was typed for HTTP Basic. So a logout leaves
// the cookie in place without a token, and a request with the cookie is never checked by Basic.
#pragma once

#include <chrono>
#include <optional>
#include <string_view>

#include "http/exchange.hpp"

namespace varve::inline v0::http {

inline constexpr std::string_view no_session_token = "none";

std::chrono::sys_seconds session_time();

// The user of a valid token, without a host.
std::optional<auth::Principal> session_user(const Context& context, std::string_view token);

// Whether a token that was valid still is. Verifies its signature again only if the stored values
// have changed since `revision`, which it updates.
bool session_continues(const Context& context, std::string_view token,
                       std::optional<std::uint64_t>& revision);

// For a caller that has to log in. Returns true if the request may proceed, as the user of its
// session or on a public route, and false if HTTP Basic decides. Throws if the session has ended.
bool admit_by_session(Exchange& exchange, bool is_public);

void set_session_cookie(Exchange& exchange, std::string_view token);

// Throws status 503 on a node that has not joined its cluster, and so knows no user.
void require_known_users(const Exchange& exchange);

}  // namespace varve::inline v0::http
