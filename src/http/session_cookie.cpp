#include "http/session_cookie.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "auth/session_token.hpp"
#include "http/fields.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::int64_t login_body_bytes_max = 8192;

// All ports of a host share their cookies, so each cluster has its own.
std::string session_cookie_prefix(const Exchange& exchange) {
  return "varve_session_" + exchange.catalog().cluster_id() + "=";
}

std::optional<std::string> find_session_cookie(const Exchange& exchange) {
  // A page from http.origins has its own login.
  const std::string from = exchange.request.header("sec-fetch-site").value_or("none");
  if (from != "none" && from != "same-origin") return std::nullopt;
  for (const auto& [header, cookies] : exchange.request.headers) {
    if (header != "cookie") continue;
    const std::string prefix = session_cookie_prefix(exchange);
    for (std::string_view cookie : split_at(cookies, ';')) {
      cookie.remove_prefix(std::min(cookie.find_first_not_of(' '), cookie.size()));
      if (cookie.starts_with(prefix)) return std::string(cookie.substr(prefix.size()));
    }
  }
  return std::nullopt;
}

// This is the only body that is read before a login.
void expect_login_body(Exchange& exchange) {
  const Request& request = exchange.request;
  const auto length = to_integer(request.header("content-length").value_or("0"));
  if (request.header("transfer-encoding") || !length || *length > login_body_bytes_max)
    throw Failure(
        413, "request_too_large",
        fmt::format("a login needs a Content-Length of at most {}", login_body_bytes_max));
  exchange.has_login_body = true;
}

}  // namespace

std::chrono::sys_seconds session_time() {
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
}

std::optional<auth::Principal> session_user(const Context& context, std::string_view token) {
  return auth::verify_session_token(context.service->catalog(), *context.security.access, token,
                                    session_time());
}

bool session_continues(const Context& context, std::string_view token,
                       std::optional<std::uint64_t>& revision) {
  const std::uint64_t current = context.service->catalog().values_revision();
  if (std::exchange(revision, current) != current) return session_user(context, token).has_value();
  const auto parts = auth::parse_session_token(token);
  return parts && parts->expiry > session_time().time_since_epoch().count();
}

bool admit_by_session(Exchange& exchange, bool is_public) {
  const std::optional<std::string> token = find_session_cookie(exchange);
  // A Basic challenge would open the browser's own prompt.
  if (token || is_public) exchange.challenge = R"(Cookie realm="varve")";
  if (exchange.name == "create_session") {
    expect_login_body(exchange);
    return true;
  }
  if (!token)
    return is_public &&
           !(exchange.name == "get_session" && exchange.request.header("authorization"));
  if (auto user = session_user(exchange.context(), *token)) {
    user->host = exchange.caller.principal.host;
    exchange.caller.principal = *std::move(user);
    exchange.session_token = *token;
    return true;
  }
  if (is_public) return true;
  require_known_users(exchange);
  throw Failure(401, "unauthenticated", "the session has ended; log in to the console again");
}

void set_session_cookie(Exchange& exchange, std::string_view token) {
  // The origin reveals a proxy that terminates TLS.
  const bool secure = exchange.context().security.tls ||
                      exchange.request.header("origin").value_or("").starts_with("https:");
  exchange.response_headers.emplace_back(
      "Set-Cookie", fmt::format("{}{}; Path=/; HttpOnly; SameSite=Strict{}",
                                session_cookie_prefix(exchange), token, secure ? "; Secure" : ""));
}

void require_known_users(const Exchange& exchange) {
  if (!exchange.has_metadata())
    throw Failure(503, "broker_not_available",
                  "this node has not joined its cluster yet, so it knows no users; check that a "
                  "majority of the nodes is running");
}

}  // namespace varve::inline v0::http
